# Takes the kubelet's place in verify-helm-chart.sh: runs the pods of one namespace as local processes.
#
# A pod gets the command, arguments, environment, volumes and user of its container, a new IP address,
# and a read-only root file system with this machine's /usr and with the archive at /opt/flaredb. There
# are no images, cgroups or seccomp profiles, Secrets are read once, and a failed container does not
# restart. A hosts file replaces the cluster's DNS and the client Service's proxy.
#
# The caller sources control-plane.sh first.
# shellcheck shell=bash disable=SC2154

# Writes the environment, the command line and the volumes of the pod in directory $1.
prepare_pod() {
    local dir=$1 name kind source key value
    {
        echo '{"PATH": "/opt/flaredb/bin:/usr/bin:/bin"}'
        for name in $(jq -r '.spec.containers[0].envFrom[]?.secretRef.name' "$dir/pod.json"); do
            api GET "namespaces/$namespace/secrets/$name" | jq '.data | map_values(@base64d)'
        done
    } | jq -j --slurp --slurpfile pod "$dir/pod.json" '
        def expand($env): gsub("(?<all>\\$\\$|\\$\\((?<name>\\w+)\\))";
            if .all == "$$" then "$" else $env[.name] // .all end);
        $pod[0] as $pod | $pod.spec.containers[0] as $container
        | ($pod.metadata.labels | with_entries(.key |= "metadata.labels[\u0027\(.)\u0027]")
            + {"metadata.name": $pod.metadata.name}) as $fields
        | reduce $container.env[] as $variable (add; . as $env | .[$variable.name] =
            if $variable.value then $variable.value | expand($env)
            else $fields[$variable.valueFrom.fieldRef.fieldPath] // "" end)
        | . as $env
        | "environment=(\(to_entries | map("\(.key)=\(.value)") | @sh))\n",
          "command=(\($container.command + $container.args | map(expand($env)) | @sh))\n",
          ($pod.spec.securityContext | "user=\(.runAsUser) group=\(.runAsGroup) fs_group=\(.fsGroup)\n")
    ' >"$dir/container.sh"
    local fs_group
    fs_group=$(jq .spec.securityContext.fsGroup "$dir/pod.json")
    while read -r name kind source; do
        case $kind in
            emptyDir)
                mkdir -m 1777 "$dir/volume-$name"
                # A kubelet evicts a pod that exceeds the limit. Here, the write fails.
                [ -z "$source" ] || mount -t tmpfs -o "size=${source%i}" limited "$dir/volume-$name"
                ;;
            secret)
                mkdir "$dir/volume-$name"
                api GET "namespaces/$namespace/secrets/$source" | jq -r '.data | to_entries[] | "\(.key) \(.value)"' |
                    while read -r key value; do
                        base64 -d <<<"$value" | install -g "$fs_group" -m 0440 /dev/stdin "$dir/volume-$name/$key"
                    done
                ;;
            persistentVolumeClaim)
                install -d -g "$fs_group" -m 2775 "$work/claims/$source"
                ln -s "$work/claims/$source" "$dir/volume-$name"
                ;;
        esac
    done < <(jq -r '.spec.volumes[] | (del(.name) | to_entries[0]) as $source
        | "\(.name) \($source.key) \($source.value | .secretName // .claimName // .sizeLimit // "")"' "$dir/pod.json")
}

# Becomes the container of the pod in directory $1, at IP address $2. Runs in new mount and network namespaces.
exec_container() {
    local dir=$1 root=$1/root name path mode
    ip link add eth0 type veth peer name "pod$$" netns 1
    nsenter --target 1 --net ip link set "pod$$" master pods up
    ip address add "$2/24" dev eth0
    ip link set eth0 up
    ip link set lo up
    mkdir "$root"
    mount -t tmpfs -o mode=755 root "$root"
    mount --mkdir --bind -o ro "$work/image" "$root/opt/flaredb"
    mount --mkdir --bind -o ro "$work/dns" "$root/run/dns"
    mount --mkdir --bind -o ro /usr "$root/usr"
    mount --mkdir --rbind /dev "$root/dev"
    mount --mkdir -t proc proc "$root/proc"
    ln -s usr/bin usr/lib usr/lib64 "$root"
    mkdir -p "$root/etc" "$root/var/lib/flaredb"
    ln -s /run/dns/hosts "$root/etc/hosts"
    echo "hosts: files" >"$root/etc/nsswitch.conf"
    echo "flaredb:x:10001:10001::/var/lib/flaredb:/usr/sbin/nologin" >"$root/etc/passwd"
    while read -r name path mode; do
        mount --mkdir --bind -o "$mode" "$dir/volume-$name" "$root$path"
    done < <(jq -r '.spec.containers[0].volumeMounts[]
        | "\(.name) \(.mountPath) \(if .readOnly then "ro" else "rw" end)"' "$dir/pod.json")
    mount -o remount,ro "$root"
    echo $$ >"$dir/pid"
    . "$dir/container.sh"
    exec chroot "$root" setpriv --reuid "$user" --regid "$group" --groups "$fs_group" --no-new-privs \
        --bounding-set -all env -i -C /var/lib/flaredb "${environment[@]}" "${command[@]}"
}

# Runs a command in the running pod $1, as `kubectl exec` does.
pod_exec() (
    dir=$work/pods/$(api GET "namespaces/$namespace/pods/$1" | jq -r .metadata.uid)
    shift
    . "$dir/container.sh"
    exec nsenter --target "$(<"$dir/pid")" --net --mount --root --wd --setuid "$user" --setgid "$group" \
        env -i "${environment[@]}" "$@"
)

# Succeeds if the pod in directory $1 passes its probe $2, or has no such probe.
probe() {
    local url
    url=$(jq -r --arg probe "$2" --arg ip "$(<"$1/ip")" '.spec.containers[0] | . as $container
        | .[$probe].httpGet // empty | .port as $port
        | "\(.scheme)://\($ip):\($container.ports[] | select(.name == $port).containerPort)\(.path)"' "$1/pod.json")
    [ -z "$url" ] || curl --silent --fail --insecure --max-time 3 --output /dev/null "$url"
}

# Starts, probes or stops one pod, and reports its status.
sync_pod() {
    local uid=$1 name=$2 deleted=$3 dir=$work/pods/$1 path=namespaces/$namespace/pods/$2 phase=Running ready=False
    if [ ! -d "$dir" ]; then
        mkdir "$dir"
        jq --arg uid "$uid" '.items[] | select(.metadata.uid == $uid)' "$work/pods.json" >"$dir/pod.json"
        prepare_pod "$dir"
        echo "10.88.0.$((++last_address))" >"$dir/ip"
        {
            work=$work unshare --mount --net bash -ec '. "$0"; exec_container "$@"' "${BASH_SOURCE[0]}" \
                "$dir" "$(<"$dir/ip")" >>"$work/pod-$name.log" 2>&1 && echo Succeeded >"$dir/exit" ||
                echo Failed >"$dir/exit"
        } &
    fi
    [ -s "$dir/pid" ] || [ -s "$dir/exit" ] || return 0
    if [ -s "$dir/exit" ]; then
        phase=$(<"$dir/exit")
        # The StatefulSet would replace a failed pod, which would hide the crash.
        [ "$phase" = Succeeded ] || [ "$deleted" = true ] || echo "$name failed" >"$dir/problem"
    elif [ "$deleted" = true ]; then
        [ -f "$dir/stopping" ] || { touch "$dir/stopping" && kill "$(<"$dir/pid")"; } || true
    elif [ -f "$dir/started" ] || probe "$dir" startupProbe; then
        touch "$dir/started"
        probe "$dir" livenessProbe || probe "$dir" livenessProbe || echo "$name is not live" >"$dir/problem"
        ! probe "$dir" readinessProbe || ready=True
    fi
    if [ "$(cat "$dir/status" 2>/dev/null)" != "$phase $ready" ]; then
        api PATCH "$path/status" "$(jq -n --arg phase $phase --arg ready $ready --arg ip "$(<"$dir/ip")" '{status: {
            $phase, podIP: $ip, conditions: [{type: "Ready", status: $ready, lastTransitionTime: (now | todate)}]}}')" \
            >/dev/null && echo "$phase $ready" >"$dir/status" || true
    fi
    [ "$deleted" = false ] || [ $phase = Running ] ||
        api DELETE "$path" "{\"gracePeriodSeconds\": 0, \"preconditions\": {\"uid\": \"$uid\"}}" >/dev/null || true
}

# Prints the names that the Services give to the pods.
hosts() {
    echo "127.0.0.1 localhost"
    api GET "namespaces/$namespace/services" | jq -r --slurpfile pods "$work/pods.json" '
        .items[] | . as $service | "\(.metadata.name).\(.metadata.namespace).svc" as $domain
        | $pods[0].items[] | select(.status.podIP and .metadata.labels + $service.spec.selector == .metadata.labels)
        | select($service.spec.publishNotReadyAddresses or .status.conditions[0].status == "True")
        | if $service.spec.clusterIP != "None" then "\(.status.podIP) \($domain)"
          else select(.spec.subdomain == $service.metadata.name) | "\(.status.podIP) \(.spec.hostname).\($domain)" end'
}

run_pods() {
    local last_address=1 uid name deleted
    while api GET "namespaces/$namespace/pods" >"$work/pods.json"; do
        hosts >"$work/dns/new" && mv "$work/dns/new" "$work/dns/hosts"
        while read -r uid name deleted; do
            sync_pod "$uid" "$name" "$deleted" </dev/null
        done < <(jq -r '.items[] | select(.spec.nodeName).metadata
            | "\(.uid) \(.name) \(.deletionTimestamp != null)"' "$work/pods.json")
        sleep 1
    done
}
