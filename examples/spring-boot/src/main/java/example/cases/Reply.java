package example.cases;

/** The body of every JSON response. */
record Reply(int code, String msg, Object data) {
    static Reply ok(Object data) {
        return new Reply(200, "OK", data);
    }
}
