# Only for an installation that began with this file. A new one uses docker/compose.yaml.
#
# This file must not get a name. Compose then calls the project "deploy", after the folder, and so
# finds the existing volumes. Other projects in a folder of that name share them.
include:
  - docker/compose.yaml
