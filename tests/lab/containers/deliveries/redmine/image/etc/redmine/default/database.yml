# Rails takes the connection from DATABASE_URL. Redmine's Gemfile reads the adapter here.
production:
  adapter: postgresql
  connect_timeout: 3
