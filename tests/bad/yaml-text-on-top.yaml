# expect: T006 - 1:1
# Plain text at the top.
smalltown
