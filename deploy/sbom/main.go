// Command sbom writes a CycloneDX list of the Go modules that are linked into programs. It has no
// timestamp and no serial number, so a release stays reproducible.
//
//	sbom VERSION OUTPUT PATTERN
package main

import (
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 4 {
		log.Fatal("usage: sbom VERSION OUTPUT PATTERN")
	}
	if err := write(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		log.Fatal("sbom: ", err)
	}
}

func write(version, output, pattern string) error {
	programs, err := filepath.Glob(pattern)
	if err != nil || len(programs) == 0 {
		return fmt.Errorf("no program matches %q", pattern)
	}
	type object = map[string]any
	modules := map[string]object{}
	add := func(path, version string) {
		purl := "pkg:golang/" + path + "@" + version
		modules[purl] = object{"type": "library", "name": path, "version": version, "purl": purl}
	}
	for _, program := range programs {
		info, err := buildinfo.ReadFile(program)
		if err != nil {
			return err
		}
		add("std", strings.TrimPrefix(info.GoVersion, "go"))
		for _, m := range info.Deps {
			add(m.Path, m.Version)
		}
	}
	var components []object
	for _, purl := range slices.Sorted(maps.Keys(modules)) {
		components = append(components, modules[purl])
	}
	text, err := json.MarshalIndent(object{
		"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1, "components": components,
		"metadata": object{"component": object{"type": "application", "name": "warren", "version": version}},
	}, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(output, append(text, '\n'), 0o644)
}
