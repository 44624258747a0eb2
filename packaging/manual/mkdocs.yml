# The manual as a web site. bin/manual collects the pages and runs MkDocs.
site_name: CurveFS
docs_dir: ../../target/manual/pages
site_dir: ../../target/manual/site

# The site must work without the internet. Web fonts, repo_url, Mermaid and the plugin 'offline' would all load from there.
theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, search.highlight]
extra_css: [style.css]

plugins:
  - search:
      separator: '[\s\-,;:!?=/|()\[\]"''`]+|\.(?!\w)|&(?:[lg]t|quot|#x27);'

hooks: [github_markdown.py, search_index.py]
markdown_extensions:
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # the same anchors as on GitHub

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Overview: README.md
  - Getting started:
      - Training guide: docs/using/training.md
      - Questions and answers: docs/questions.md
      - Concepts: docs/concepts.md
      - Comparison with other systems: docs/comparison.md
  - Guarantees:
      - Semantics: docs/semantics.md
      - Upgrades and crashes of a mount: docs/using/restarts.md
      - Write-back: docs/using/write-back.md
      - Performance: docs/performance.md
  - Running jobs:
      - Mounting: docs/using/mounting.md
      - Caching and warmup: docs/using/caching.md
      - Slow jobs: docs/using/doctor.md
      - Slurm: docs/using/slurm.md
      - Spark and Hadoop: docs/using/spark.md
  - Moving data:
      - Moving in and out: docs/using/migration.md
      - Importing: docs/using/import.md
      - Exporting: docs/using/export.md
      - Copying, cloning and removing: docs/using/copy.md
  - Protecting data:
      - Snapshots and the trash: docs/using/snapshots.md
      - Backups and dumps: docs/operating/backup.md
      - Recovery: docs/operating/recover.md
  - Setting up a cluster:
      - A cluster for training: docs/operating/recipe.md
      - Installing: docs/operating/install.md
      - Kubernetes: docs/operating/kubernetes.md
      - Tokens and keys: docs/operating/access.md
      - Security: SECURITY.md
      - Object stores: docs/operating/s3.md
      - Volumes: docs/operating/volumes.md
      - Shared cache: docs/operating/shared-cache.md
      - Sites: docs/operating/sites.md
  - Operating a cluster:
      - Metaservers: docs/operating/metaserver.md
      - Listing, quotas, checks and deletion: docs/operating/maintenance.md
      - Monitoring: docs/operating/monitoring.md
      - Troubleshooting: docs/operating/troubleshooting.md
      - Upgrading: docs/operating/upgrading.md
      - Upgrading from 0.8 and earlier: docs/operating/upgrading-older.md
      - Changelog: CHANGELOG.md
  - Examples:
      - examples/checkpoint/README.md
      - examples/imagefolder/README.md
      - examples/shards/README.md
      - examples/slurm/README.md
      - examples/snapshots/README.md
  - Reference:
      - Commands: docs/reference/commands.md
      - Mount options: docs/reference/mount-options.md
      - Arguments: docs/reference/arguments.md
      - Limits and special cases: docs/reference/limits.md
      - Sizing: docs/reference/sizing.md
      - Tuning: docs/reference/tuning.md
      - Metrics: docs/reference/metrics.md
      - JSON output: docs/reference/json.md
      - Logs: docs/reference/logs.md
      - Formats: docs/reference/formats.md
      - Benchmarks: docs/reference/benchmarks.md
      - The warmup attribute: docs/reference/warmup-attribute.md
  - Development:
      - Contributing: CONTRIBUTING.md
      - Architecture: docs/internals/architecture.md
      - Design decisions: docs/internals/decisions.md
      - docs/internals/metadata.md
      - docs/internals/sessions.md
      - docs/internals/splits.md
      - docs/internals/objects.md
      - docs/internals/caches.md
      - docs/internals/shared-files.md
      - docs/internals/volumes.md
      - docs/internals/tree-jobs.md
      - docs/internals/restarts.md
      - docs/internals/concurrency.md
      - docs/internals/simulation.md
