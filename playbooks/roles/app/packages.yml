---
debian: [python3-venv]
python: ["hypercorn>=0.18", "jinja2>=3.1.6", "obstore>=0.12", "psycopg[binary]>=3.2", "psycopg-pool>=3.2", "python-multipart>=0.0.20", "starlette>=1,<2"]
