/* The XML of an object store's responses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "backup/s3_xml.h"

static void refuses_entity_declarations_before_it_expands_them(void **state) {
    (void)state;
    const char *xml = "<!DOCTYPE Error [<!ENTITY a 'No'><!ENTITY b '&a;SuchKey'>]>"
                      "<Error><Code>&b;</Code></Error>";
    struct backup_s3_document document = {0};
    assert_false(backup__parse_s3(bytes_of_text(xml), &document));
    assert_string_equal(document.code, "");
}

static void accepts_a_bare_doctype_and_predefined_entities(void **state) {
    (void)state;
    const char *xml = "<!DOCTYPE Error><Error><Code>a&amp;b&#33;</Code></Error>";
    struct backup_s3_document document = {0};
    assert_true(backup__parse_s3(bytes_of_text(xml), &document));
    assert_string_equal(document.code, "a&b!");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refuses_entity_declarations_before_it_expands_them),
        cmocka_unit_test(accepts_a_bare_doctype_and_predefined_entities),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
