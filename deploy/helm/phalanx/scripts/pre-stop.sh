# shellcheck shell=bash
# The member keeps serving until the cluster can spare it, it has not been ready for 30 s, or the
# release is uninstalled. The last 5 s let every kube-proxy drop the pod.
while returns 503 8080 /ok-to-stop && [ $SECONDS -lt 30 ] && ! is_absent "$HEADLESS"; do
    returns 200 8080 /ready && SECONDS=0
    sleep 1
done
sleep 5
