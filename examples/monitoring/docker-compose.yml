# Adds Prometheus and Grafana to ../../docker-compose.yml, with the alerts and dashboard from deploy/monitoring.
# Run from the repository root, and pass both files to every command:
#   make image
#   docker compose -f docker-compose.yml -f examples/monitoring/docker-compose.yml --profile nsq up -d
# Then open http://127.0.0.1:3000/d/raftlookupd for the dashboard, and http://127.0.0.1:9090/alerts for the alerts.
services:
  # deploy/monitoring/prometheus.yaml scrapes the replicas under these names.
  r1: {networks: {nsq: {aliases: [lookup1]}}}
  r2: {networks: {nsq: {aliases: [lookup2]}}}
  r3: {networks: {nsq: {aliases: [lookup3]}}}

  prometheus:
    image: prom/prometheus:v3.5.0
    command: [--config.file=/etc/prometheus/prometheus.yaml]
    volumes: ["./deploy/monitoring:/etc/prometheus:ro"]
    ports: ["127.0.0.1:9090:9090"]
    networks: [nsq]
  blackbox: # probes the nsqds for Prometheus
    image: prom/blackbox-exporter:v0.27.0
    networks: [nsq]
  grafana:
    image: grafana/grafana:12.0.0
    environment: {GF_AUTH_ANONYMOUS_ENABLED: "true"}
    volumes:
    - ./examples/monitoring/datasource.yaml:/etc/grafana/provisioning/datasources/raftlookupd.yaml:ro
    - ./examples/monitoring/dashboards.yaml:/etc/grafana/provisioning/dashboards/raftlookupd.yaml:ro
    - ./deploy/monitoring/dashboard.json:/var/lib/grafana/dashboards/raftlookupd.json:ro
    ports: ["127.0.0.1:3000:3000"]
    networks: [nsq]
