"""The Ansible variables of hosts, with one module per service kind or shared concern."""
