"""Installs a bundle of migrations, and reads from the server's catalog what programs can call.

That is each function or procedure, and the outbox, into which programs may insert directly.
"""

import uuid

import psycopg
from pymysql.constants import CLIENT
from surface import Surface

FUNCTIONS = """
    SELECT proname, coalesce(pg_get_function_result(p.oid), 'nothing'), pronargs - pronargdefaults,
           (SELECT json_agg(json_build_array(concat_ws(' ', parameter_name, udt_name), parameter_default)
                            ORDER BY ordinal_position)
              FROM information_schema.parameters
             WHERE specific_name = proname || '_' || p.oid AND specific_schema = 'public' AND parameter_mode <> 'OUT')
      FROM pg_proc p WHERE pronamespace = 'public'::regnamespace AND prorettype <> 'trigger'::regtype"""
PROCEDURES = """
    SELECT r.routine_name,
           GROUP_CONCAT(p.parameter_mode, ' ', p.dtd_identifier ORDER BY p.ordinal_position SEPARATOR ', ')
      FROM information_schema.routines r LEFT JOIN information_schema.parameters p
        ON p.specific_schema = r.routine_schema AND p.specific_name = r.specific_name
     WHERE r.routine_schema = DATABASE() GROUP BY r.routine_name"""
OUTBOX = """
    SELECT column_name, data_type, is_nullable = 'NO' AND column_default IS NULL AND is_generated = 'NEVER'
      FROM information_schema.columns WHERE table_name = 'concordat_outbox' AND table_schema = """


def postgresql(server, bundle: str) -> Surface:
    surface, database = Surface(), f"surface_{uuid.uuid4().hex}"
    server.create_database(database)
    with psycopg.connect(server.url(database), autocommit=True) as connection:
        connection.execute(bundle)
        for name, result, required, listed in connection.execute(FUNCTIONS):
            parameters = listed or []
            for count in range(required, len(parameters) + 1):
                call = f"{name}({', '.join(parameter for parameter, _ in parameters[:count])})"
                if call in surface.offers:
                    surface.demand(call, "is ambiguous")
                surface.offer(call, f"returns {result}")
                if count > required:
                    surface.offer(call, f"has the last argument {parameters[count - 1][1]} by default")
        _add_outbox(surface, connection.execute(OUTBOX + "'public'"))
    return surface


def mysql(server, bundle: str) -> Surface:
    surface, database = Surface(), f"surface_{uuid.uuid4().hex}"
    server.create_database(database)
    with server.connect(database, CLIENT.MULTI_STATEMENTS) as connection, connection.cursor() as cursor:
        cursor.execute(bundle)
        while cursor.nextset():
            pass
    for name, parameters in server.execute(database, PROCEDURES):
        surface.offer(f"{name}({parameters or ''})")
    _add_outbox(surface, server.execute(database, OUTBOX + "DATABASE()"))
    return surface


def _add_outbox(surface, columns):
    for name, kind, is_required in columns:
        surface.offer("concordat_outbox", f"has the column {name} {kind}")
        if is_required:
            surface.demand("concordat_outbox", f"requires {name}")
