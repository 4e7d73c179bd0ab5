package main

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"warren/cmd/warren/internal/settings"
)

// Nodes that start together get the same complete secret, and another cluster gets another one.
func TestCreateSecret(t *testing.T) {
	seen := map[string]bool{}
	for range 3 {
		dir := t.TempDir()
		v := settings.Values{ClusterAddr: ":7900", ClusterSecretFile: filepath.Join(dir, "secret"), ClusterSecretCreate: true}
		secrets := make([]string, 8)
		var nodes sync.WaitGroup
		for i := range secrets {
			nodes.Go(func() {
				cfg, err := nodeConfig(v, nil)
				if err != nil {
					t.Error(err)
					return
				}
				secrets[i] = cfg.ClusterSecrets[0]
			})
		}
		nodes.Wait()
		if secrets = slices.Compact(secrets); len(secrets) != 1 || len(secrets[0]) < 16 || seen[secrets[0]] {
			t.Fatalf("secrets %q, earlier clusters have %v", secrets, seen)
		}
		seen[secrets[0]] = true
		if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
			t.Errorf("files %v, %v; want only the secret", files, err)
		}
		if info, err := os.Stat(v.ClusterSecretFile); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("file %v, %v; want mode 600", info, err)
		}
	}
}
