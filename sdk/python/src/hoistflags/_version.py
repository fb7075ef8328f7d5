VERSION = "0.0.0.dev0"  # hatch_build.py replaces this file in a package; a vendored copy has no package metadata
