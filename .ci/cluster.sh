# shellcheck shell=bash
# The Docker and the cluster that .ci/run tests on: KUBECONFIG's, or else one made by ../shared/cluster (optional scripts
# for machines that reach no image registry), or else one made by kind. Sourced; the working folder is the repository.

cluster=$PWD/../shared/cluster
WITH_INSTALL="stories policies" # short, and content with the trial of test_install.py
FAULT_TURNS=4
NO_CLUSTER="there is no cluster. Install kind, or set KUBECONFIG (docs/operations/prove-it.md)."
building='' dockerd='' is_ours='' kind_name=''

# Prints where the cluster comes from.
cluster_source() {
  if [ -n "${KUBECONFIG:-}" ]; then
    echo given
  elif [ -x "$cluster/build" ]; then
    echo scripts
  elif command -v kind > /dev/null; then
    echo kind
  else
    echo none
  fi
}

# Every other file of tests/deploy/cluster has a turn of its own.
cluster_turns() {
  local file name
  for file in tests/deploy/cluster/test_*.py; do
    name=$(basename "$file" .py)
    name=${name#test_}
    if [ "$name" = faults ]; then
      seq -f cluster-faults-%g $FAULT_TURNS
    elif [[ " $WITH_INSTALL " != *" $name "* ]]; then
      echo "cluster-$name"
    fi
  done
}

# test_on_cluster TURN; "cluster" stands for all.
test_on_cluster() {
  local name=${1#cluster-} files faults=''
  case $name in
    cluster) files=tests/deploy/cluster ;;
    install) files=$(printf 'tests/deploy/cluster/test_%s.py ' install $WITH_INSTALL) ;;
    faults-*) files=tests/deploy/cluster/test_faults.py faults=${name#faults-}/$FAULT_TURNS ;;
    *) files=tests/deploy/cluster/test_$name.py ;;
  esac
  # A given cluster that has all its images needs no Docker.
  if [[ -z ${KUBECONFIG:-} || -z ${CLUSTER_IMAGES:-} || -n ${CLUSTER_LOAD:-} ]]; then
    start_docker
  fi
  case $(cluster_source) in
    scripts) start_cluster ;;
    kind) start_kind ;;
  esac
  CLUSTER_FAULTS=$faults make test-cluster CLUSTER_TESTS="$files"
}

# etcd and CoreDNS are built from source the first time: beside the tests, on what these leave of the processors.
begin_cluster_programs() {
  [ "$(cluster_source)" = scripts ] || return 0
  mkdir -p "$tools"
  set -m # a process group, so that its compilers can be ended with it
  nice -n 19 "$cluster/build" > "$tools/cluster-build.log" 2>&1 < /dev/null &
  building=$!
  set +m
}

start_docker() {
  if ! docker info > /dev/null 2>&1; then
    debian_packages docker.io
    mkdir -p "$tools"
    setsid dockerd > "$tools/dockerd.log" 2>&1 < /dev/null &
    dockerd=$!
    if ! timeout 60 sh -c 'until docker info > /dev/null 2>&1; do sleep 1; done'; then
      tail -n 20 "$tools/dockerd.log" >&2
      return 1
    fi
  fi
  if [ -x "$cluster/base-image" ]; then # no registry is needed: a base image from Debian's packages
    if [ -x /usr/bin/docker ]; then # Debian's own client, and nothing else of /usr/bin: the daemon's BuildKit is its age
      mkdir -p "$tools/docker"
      ln -sf /usr/bin/docker "$tools/docker/"
      PATH=$tools/docker:$PATH
    fi
    build_base_image
  else
    export PYTHON_IMAGE=python:$OLDEST-slim-bookworm
  fi
}

# Stands in for the images' default base, with conda-forge's Python on Debian's packages.
build_base_image() {
  local image=localhost/python:$OLDEST-slim-bookworm debian=localhost/debian:bookworm
  if ! docker image inspect "$image" > /dev/null 2>&1; then
    "$cluster/base-image" $debian
    rm -rf "$tools/base-python"
    conda_package base-python --relocate-prefix /opt/python "python=$OLDEST" "python_abi=$OLDEST=*_cp${OLDEST/./}"
    docker build --quiet --tag "$image" --file - "$tools/base-python" << END
FROM $debian
COPY . /opt/python
RUN ln -s /opt/python/bin/python /usr/local/bin/ && ln -sf /etc/ssl/certs/ca-certificates.crt /opt/python/ssl/cert.pem
END
  fi
  export PYTHON_IMAGE=$image
}

# Compose, and an image of Caddy that keeps its files where the official one does.
install_compose() {
  if ! docker compose version > /dev/null 2>&1; then
    [ -x "$tools/compose/bin/docker-compose" ] || conda_package compose docker-compose=2
    export DOCKER_CONFIG=$tools/compose
    mkdir -p "$DOCKER_CONFIG/cli-plugins"
    ln -sf ../bin/docker-compose "$DOCKER_CONFIG/cli-plugins/"
  fi
  [ -x "$cluster/base-image" ] || return 0
  [ -x "$tools/caddy/bin/caddy" ] || conda_package caddy caddy=2
  export CADDY_IMAGE=localhost/caddy:2
  docker build --quiet --tag $CADDY_IMAGE --file - "$tools/caddy/bin" << END
FROM $PYTHON_IMAGE
COPY caddy /usr/bin/
RUN mkdir /etc/caddy && echo :80 > /etc/caddy/Caddyfile
ENV XDG_CONFIG_HOME=/config XDG_DATA_HOME=/data
CMD ["caddy", "run", "--config", "/etc/caddy/Caddyfile", "--adapter", "caddyfile"]
END
}

# Makes a cluster that nothing was in before. What is left of one whose processes were ended from outside (addresses,
# routes, containers) can keep the next from starting, and only `down` after an `up` removes all of it: hence two tries.
start_cluster() {
  local try
  # The tests then find the layers in Docker's cache. Here, etcd and CoreDNS get the processor that this leaves idle.
  .venv/bin/python deploy/images/build.py --tag test > "$tools/images.log" 2>&1 ||
    { tail -n 40 "$tools/images.log" >&2 && return 1; }
  wait "$building" || { tail -n 20 "$tools/cluster-build.log" >&2 && return 1; }
  building='' is_ours=1
  PATH=$(dirname "$(printf '%s\n' "$HOME"/.cache/kube/*/bin/kubectl | sort -V | tail -n 1)"):$PATH
  export CLUSTER_LOAD=$cluster/load-image
  for try in 1 2; do
    "$cluster/down" || true
    if KUBECONFIG=$("$cluster/up"); then
      export KUBECONFIG
      return 0
    fi
    echo "try $try to bring a cluster up failed:" >&2
    explain_cluster >&2 || true
  done
  return 1
}

explain_cluster() {
  local state=${KUBE_STATE:-$HOME/.cache/kube/cluster}
  kubectl --kubeconfig "$state/kubeconfig" --request-timeout 10s describe nodes,pods -A | cut -c 1-300 | tail -n 120
  tail -n 20 "$state"/logs/{kubelet,containerd}.log | cut -c 1-500
  df -h /
}

# The name and the kubeconfig belong to this run, so the user's other clusters and current context stay as they are.
start_kind() {
  command -v helm > /dev/null || conda_package helm kubernetes-helm=3.19
  command -v kubectl > /dev/null || conda_package kubectl kubernetes-client
  mkdir -p "$tools"
  kind_name=garant-ci-$$
  export KUBECONFIG=$tools/$kind_name.kubeconfig CLUSTER_LOAD="kind load docker-image --name $kind_name"
  kind create cluster --name "$kind_name" --kubeconfig "$KUBECONFIG" --wait 5m
}

stop_cluster_and_docker() {
  if [ -n "$kind_name" ]; then
    kind delete cluster --name "$kind_name" --kubeconfig "$KUBECONFIG" || true
    rm -f "$KUBECONFIG"
  fi
  [ -z "$building" ] || kill -- "-$building" 2> /dev/null || true
  [ -z "$is_ours" ] || "$cluster/down" > /dev/null 2>&1 || true
  [ -z "$dockerd" ] || { kill "$dockerd" && wait "$dockerd"; } 2> /dev/null || true
}
