# Dependabot proposes updates once a week. The modules replace the core with this checkout, and so have to move
# together: each ecosystem gets one pull request.
version: 2
updates:
  - package-ecosystem: gomod
    directories: ['/', '/packaging', '/profiler/*', '/examples/*', '/test/*']
    schedule:
      interval: weekly
    groups:
      go:
        patterns: ['*']
    ignore:
      # packaging/require-core.sh sets the commit of the core that the adapters require.
      - dependency-name: github.com/interlok-ha/*

  - package-ecosystem: npm
    directory: /clients/node
    schedule:
      interval: weekly
    groups:
      node:
        patterns: ['*']

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ['*']
