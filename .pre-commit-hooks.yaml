- id: govcloud-validate
  name: govcloud validate
  description: Check topologies, named in args as files or folders, when one of their files changes.
  entry: govcloud validate
  language: python
  files: \.(ya?ml|YA?ML)$
  pass_filenames: false
- id: govcloud-assess
  name: govcloud assess
  description: Report the failures that the topology named in args no longer survives after this commit.
  entry: govcloud assess --base HEAD
  language: python
  files: \.(ya?ml|YA?ML)$
  pass_filenames: false
