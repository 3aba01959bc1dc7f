CREATE TABLE cases (
    id char(36) PRIMARY KEY,
    author varchar(30) NOT NULL,
    subject varchar(200) NOT NULL,
    created_at timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
    KEY (author, subject),
    KEY (created_at)
);
