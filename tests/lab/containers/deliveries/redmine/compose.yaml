name: redmine

x-redmine: &redmine
  image: vendor.example/redmine:${REDMINE_VERSION:-5.0}
  environment:
    DATABASE_URL: postgres://redmine:${DB_PASSWORD:?set DB_PASSWORD in .env}@db:5432/redmine?sslmode=disable&pool=5
    SECRET_KEY_BASE: ${SECRET_KEY_BASE}
    REDMINE_ADMIN_PASSWORD: ${ADMIN_PASSWORD}
    REDMINE_API_KEY: ${API_KEY}
  volumes:
    - files:/var/lib/redmine/default/files

services:
  db:
    image: postgres:15-alpine
    restart: unless-stopped
    environment:
      POSTGRES_USER: redmine
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes:
      - database:/var/lib/postgresql/data
    healthcheck:
      test: [CMD-SHELL, "pg_isready -U $$POSTGRES_USER"]

  migrate:
    <<: *redmine
    command: redmine-setup
    depends_on:
      db: {condition: service_healthy}

  web:
    <<: *redmine
    restart: unless-stopped
    ports:
      - "${HTTP_PORT:-8080}:3000"
    depends_on:
      migrate: {condition: service_completed_successfully}
    healthcheck:
      test: [CMD, ruby, -ropen-uri, -e, "URI.open('http://localhost:3000/login')"]

volumes:
  database:
  files:
