# One pull request a week for each kind of dependency. The modules under test that replace
# Harepost with ../.. must have its versions, so they are updated with it.
version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /tools, /test/*]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    groups:
      go: {patterns: ["*"]}
    ignore:
      - dependency-name: github.com/svix/svix-webhooks # the tests name the release that they are written for

  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: weekly}
    groups:
      actions: {patterns: ["*"]}
