"""`govcloud protect`: recovery points of whole servers."""
