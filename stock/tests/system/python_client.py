"""The life of an order, through the package `stock_client` that was generated from /openapi.json.

Arguments: the URL of the service, a token with the scope `admin`, and one with the scope `order`.
"""

import sys

from stock_client import AuthenticatedClient
from stock_client.api.orders import deduct_order, extend_order, list_holds, lock_order, reserve_order
from stock_client.api.stocks import create_records, list_logs, list_records, read_record
from stock_client.models import Code, NewRecords, OrderExtension, OrderLine, OrderLock, OrderMove, RecordLine

SNOWFLAKE = 2**63 - 1


def levels(record):
    return record.sku, record.available_stock, record.locked_stock, record.reserved_stock


def stock_up(warehouse, shop):
    records = NewRecords([RecordLine(sku="TEE-M", stock=10), RecordLine(sku="MUG", variant_id=SNOWFLAKE, stock="3")])
    assert create_records.sync(client=shop, body=records).code == Code.FORBIDDEN
    created = create_records.sync(client=warehouse, body=records).records
    assert [levels(record) for record in created] == [("TEE-M", 10, 0, 0), ("MUG", 3, 0, 0)], created


def place(shop):
    def lock(request_id, mugs):
        lines = [OrderLine(sku="TEE-M", quantity=2), OrderLine(sku="MUG", quantity=mugs)]
        return lock_order.sync("42", client=shop, body=OrderLock(request_id=request_id, expires_in=900, lines=lines))

    refused = lock("42-too-many", 4)
    assert (refused.code, refused.line, refused.sku) == (Code.INSUFFICIENT_STOCK, 2, "MUG"), refused
    first = lock("42-lock", 1)
    assert [levels(record) for record in first.records] == [("TEE-M", 8, 2, 0), ("MUG", 2, 1, 0)], first
    again = lock("42-lock", 1)
    assert again.replayed and again.records == first.records, again


def pay_and_ship(shop):
    def holds():
        return sorted(list_holds.sync("42", client=shop).items, key=lambda hold: hold.sku)

    before = holds()[0].expires_at
    extend_order.sync("42", client=shop, body=OrderExtension(request_id="42-extend", expires_in=3600))
    assert holds()[0].expires_at > before
    reserve_order.sync("42", client=shop, body=OrderMove(request_id="42-paid"))
    assert [(hold.sku, hold.reserved, hold.expires_at) for hold in holds()] == [("MUG", 1, None), ("TEE-M", 2, None)]
    deduct_order.sync("42", client=shop, body=OrderMove(request_id="42-shipped"))
    assert [hold.state for hold in holds()] == ["closed", "closed"]


def look_back(warehouse, shop):
    (mug,) = list_records.sync(client=shop, sku=["MUG"]).items
    assert (mug.variant_id, levels(mug)) == (SNOWFLAKE, ("MUG", 2, 0, 0)), mug
    assert read_record.sync(SNOWFLAKE, 0, client=shop).stock == 2
    log = list_logs.sync(SNOWFLAKE, 0, client=warehouse).items
    assert [entry.action for entry in log] == ["deduct", "reserve", "lock", "lock", "reset"], log


def main(url, admin_token, order_token):
    warehouse = AuthenticatedClient(url, admin_token, raise_on_unexpected_status=True)
    shop = AuthenticatedClient(url, order_token, raise_on_unexpected_status=True)
    stock_up(warehouse, shop)
    place(shop)
    pay_and_ship(shop)
    look_back(warehouse, shop)


if __name__ == "__main__":
    main(*sys.argv[1:])
