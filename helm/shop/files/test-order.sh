#!/bin/bash
# Places an order, and finds the money paid, the stock taken and one shipment made. Each run has its own customer and article.
set -euo pipefail

name="test-$(date +%s)-$RANDOM"

# call HOST METHOD PATH [BODY]: sets `status` and `body`. The image has no curl.
call() {
    local text=${4-} answer
    answer=$(printf '%s %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s' \
        "$2" "$3" "$1" "${#text}" "$text" |
        timeout 70 openssl s_client -quiet -verify_quiet -verify_return_error -CAfile "$AUTHORITY" -verify_hostname "${1%:*}" -connect "$1") || true
    status=${answer:9:3}
    body=${answer#*$'\r\n\r\n'}
}

fail() {
    echo "$1. The last answer was: ${status:-none} $body"
    exit 1
}

# eventually FAILURE COMMAND...: the shop may still be starting.
eventually() {
    local deadline=$((SECONDS + PATIENCE_SECONDS))
    until "${@:2}"; do
        ((SECONDS < deadline)) || fail "$1"
        sleep 1
    done
}

# answers TEXT HOST METHOD PATH [BODY]
answers() {
    call "${@:2}"
    [[ $status == 200 && $body == *"$1"[,\}]* ]]
}

# 503 says that nothing was ordered.
is_ordered() {
    call "$ORDER" POST /orders "{\"customer\":\"$name\",\"sku\":\"$name\",\"quantity\":3,\"amount\":30}"
    [[ $status != 503 ]]
}

is_shipped() {
    body=$(psql --no-psqlrc --no-align --tuples-only --set "order=$order" "$SERVICE_DATABASE" \
        <<<"SELECT count(*) || ' shipment of ' || coalesce(sum(quantity), 0) FROM shipment WHERE order_id = :'order'")
    [[ $body == "1 shipment of 3" ]]
}

eventually "The inventory service takes no stock" answers '"quantity":10' "$INVENTORY" PUT "/stock/$name" '{"quantity":10}'
eventually "The order service takes no balance" answers '"balance":100' "$ORDER" PUT "/balances/$name" '{"balance":100}'

eventually "The group takes no order" is_ordered
[[ $status == 201 && $body =~ \"order\":\"([^\"]+)\" ]] || fail "The order was not committed"
order=${BASH_REMATCH[1]}
echo "order $order: committed"

eventually "The money was not taken" answers '"balance":70' "$ORDER" GET "/balances/$name"
eventually "The stock was not taken" answers '"quantity":7' "$INVENTORY" GET "/stock/$name"
echo "stock: 7 of 10 are left"

status=SQL
eventually "The order was not shipped once; see the logs of the relay and of shipping" is_shipped
echo "shipping: $body"
