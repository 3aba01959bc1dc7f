version: "3.8"

services:
  wiki:
    image: vendor.example/mediawiki:1.39
    container_name: mediawiki
    restart: always
    ports:
      - 127.0.0.1:8080:8080
    env_file: .env
    environment: &connections
      - MEDIAWIKI_DB_HOST=database
      - MEDIAWIKI_REDIS_SERVER=redis:6379
    volumes:
      - images:/var/lib/mediawiki/images:z
    depends_on:
      install:
        condition: service_completed_successfully
      redis:
        condition: service_started

  install:
    image: vendor.example/mediawiki:1.39
    command: ["mediawiki-setup"]
    restart: "no"
    env_file: .env
    environment: *connections
    volumes:
      - type: volume
        source: images
        target: /var/lib/mediawiki/images
    depends_on:
      - database
      - redis

  database:
    image: mysql:8.0
    restart: always
    environment:
      MYSQL_DATABASE: ${MEDIAWIKI_DB_NAME}
      MYSQL_USER: ${MEDIAWIKI_DB_USER}
      MYSQL_PASSWORD: ${MEDIAWIKI_DB_PASSWORD}
      MYSQL_RANDOM_ROOT_PASSWORD: "yes"
    volumes:
      - ./db:/var/lib/mysql

  redis:
    image: redis:7-alpine
    restart: always

volumes:
  images:
