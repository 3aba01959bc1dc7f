"""Models of how each kind of service behaves when sites, links or hosts fail. `assess` evaluates them."""
