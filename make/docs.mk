# `make docs` regenerates docs/reference from the tables in the code. Run it after
# changing a configuration key, metric, alert, subcommand or API version.
.PHONY: docs
docs: $(B)/flotilla
	@python3 docs/reference/generate.py $(B)
	@$(B)/flotilla generate alerts >deploy/helm/flotilla/files/alerts.yaml
