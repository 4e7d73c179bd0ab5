# Linters that find bugs. "make lint-all" and the CI workflow run them; staticcheck is part of
# "make lint".
version: "2"
linters:
  default: none
  enable:
    - asasalint
    - bidichk
    - bodyclose
    - durationcheck
    - errcheck
    - errorlint
    - fatcontext
    - gocheckcompilerdirectives
    - gocritic
    - govet
    - ineffassign
    - loggercheck
    - nilerr
    - nilnesserr
    - nolintlint
    - nosprintfhostport
    - reassign
  settings:
    errorlint:
      errorf: false # %v hides a cause on purpose
      asserts: false
    gocritic:
      disable-all: true
      enabled-checks:
        - argOrder
        - badCall
        - badCond
        - badLock
        - badRegexp
        - badSorting
        - badSyncOnceFunc
        - caseOrder
        - dupArg
        - dupBranchBody
        - dupCase
        - dupSubExpr
        - exitAfterDefer
        - externalErrorReassign
        - mapKey
        - nilValReturn
        - offBy1
        - returnAfterHttpError
        - syncMapLoadAndDelete
        - truncateCmp
        - uncheckedInlineErr
        - weakCond
    nolintlint:
      require-explanation: true
      require-specific: true
    govet:
      enable: [deepequalerrors, nilness, reflectvaluecompare, sortslice, unusedwrite]
  exclusions:
    presets: [std-error-handling]
    rules:
      # Tests provoke errors, compare them exactly, and scale timeouts by a factor.
      - path: _test\.go$|^integration/
        linters: [bodyclose, durationcheck, errcheck, errorlint, gocritic, nilerr]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
