package joined;

/** The same on MySQL. tests/languages/test_java_mysql.py gives it the server. */
class SurroundingsOnMysql extends SurroundingsTest {
    @Override
    String url() {
        return new DatabasesOnMysql().urls().get(0);
    }
}
