DROP FUNCTION concordat_enter_all(text);
