"""Helm, and the chart."""

import os
import subprocess
import unittest
from pathlib import Path

import yaml

from harness.env import seconds
from harness.page import ROOT

CHART = ROOT / "tools/helm/sluice"
PAGE = "docs/operating/kubernetes.md"
HELM = Path(os.environ.get("SLUICE_KUBERNETES", "/nonexistent"), "helm")
needs_helm = unittest.skipUnless(HELM.exists(), "needs `tools/install-deps kubernetes`, and for that micromamba")

# Every option of the chart but restore.from and backup.claimName differs from its default here.
ALL_VALUES = {
    "image": {"repository": "registry.example.org:5000/sluice", "tag": "1.0", "pullPolicy": "Always"},
    "imagePullSecrets": [{"name": "registry"}], "clusterId": "shop: 1", "clusterDomain": "example.internal",
    "zones": ["1", "no", "EU_west.1c-" + "x" * 52], "zoneLabel": "example.org/rack", "replicas": 4, "replicasPerZone": 2, "updatedZone": "no",
    "shrinkTo": 6, "seeds": 5, "replaceAfter": "1h", "extraArgs": ["--retain-age", "7d"], "tls": {"secretName": "certificate"},
    "open": True,
    "kafka": {"replicas": "all", "advertise": "$(ZONE).example.org:3000$(POD_INDEX)",
              "podServices": {"enabled": True, "type": "ClusterIP", "annotations": {"example.org/name": "$(POD_NAME)"}}},
    "storage": {"size": "1Ti", "className": "fast", "name": "logs"},
    "backup": {"bucket": "s3://logs/a b/", "keySecretName": "key", "serviceAccountName": "archivist", "credentialsSecretName": "aws",
               "endpoint": "https://s3.example.org", "region": "eu-1", "schedule": "@daily", "extraArgs": ["--compress=zstd"]},
    "restore": {"extraArgs": ["--partial"]},
    "resources": {"limits": {"cpu": 4}}, "antiAffinity": "preferred",
    "nodeSelector": {"disk": "nvme"}, "tolerations": [{"key": "storage", "operator": "Exists"}], "priorityClassName": "high",
    "podAnnotations": {"example.org/scrape": "true"}, "podLabels": {"team": "logs"}, "terminationGracePeriodSeconds": 90,
    "podSecurityContext": {"runAsUser": 4711}}

RESTORING = {**ALL_VALUES, "restore": {**ALL_VALUES["restore"], "from": "shop"}}


def helm(*arguments, values):
    """Returns the CompletedProcess. It knows no cluster, whatever the user has configured. `open` is true by default."""
    return subprocess.run([HELM, *arguments, CHART, "--values", "-"], input=yaml.safe_dump({"open": True, **values}), text=True,
                          capture_output=True, timeout=seconds(60), env={**os.environ, "KUBECONFIG": os.devnull})


def render(kind, release="orders", **values):
    """Returns {name: object}."""
    done = helm("template", release, values=values)
    assert done.returncode == 0, done.stderr
    return {each["metadata"]["name"]: each for each in yaml.safe_load_all(done.stdout) if each and kind in (None, each["kind"])}
