package concordat.internal.mysql;

import concordat.internal.shared.Call;

/** The result of the procedure `ready`. `refusal` and `problem` may be null. */
record Installation(String tag, boolean hasXa, String refusal, String problem) {
    String xaId(Call call) {
        return "'" + call.xid() + "','" + tag + ":" + call.branch() + "',1";
    }
}
