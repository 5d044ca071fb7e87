// Backslashes in environment variables.
import { test } from 'tap'
import { settingVariables } from '../../../broker/config/sources/environment.ts'

const JAAS = 'KAFKA_LISTENER_NAME_CLIENT_PLAIN_SASL_JAAS_CONFIG'
const read = (name: string, text: string) => settingVariables({ [name]: text })[0]?.text

test('a variable has the continued lines and escape sequences of a properties file', async t => {
  for (const [name, text, expected] of [
    [JAAS, 'M required \\\n  a="1" \\\r\n\tb="2";\n', 'M required a="1" b="2";\n'],
    [JAAS, 'M required \\ a="1";', 'M required  a="1";'],
    [JAAS, String.raw`M required a\=\"1\";`, 'M required a="1";'],
    [JAAS, String.raw`M required a="1\\"2\\\\3";`, String.raw`M required a="1\"2\\3";`],
    ['KAFKA_CFG_LISTENERS', 'A\\://\\:1,\\\n  B://:2', 'A://:1,B://:2'],
    ['KAFKA_SSL_KEY_PASSWORD', 'K\\u00f6ln\\t\\\\\nx', 'Köln\t\\\nx'],
    ['KAFKA_SSL_PRINCIPAL_MAPPING_RULES', String.raw`RULE:^CN=(\\w+)$/\$1/`, String.raw`RULE:^CN=(\w+)$/$1/`],
    ['KAFKA_LOG_DIRS', '/a,\\\n  /b', '/a,/b']
  ] as const) {
    t.equal(read(name, text), expected)
  }
})

test("backslashes stay in paths, in moldau's own variables, and where they begin no escape sequence", async t => {
  for (const [name, text] of [
    ['KAFKA_LOG_DIRS', 'C:\\new\\users\\topics,\\\\server\\records,.\\files\\'],
    ['KAFKA_SSL_KEYSTORE_LOCATION', String.raw`C:\tls\node.p12`],
    ['KAFKA_SSL_KEY_PASSWORD', '$\x7bfile:C:\\tls\\node.properties:key}'],
    ['KAFKA_SSL_KEY_PASSWORD', 'a\\b\\user\\'],
    ['KAFKA_SUPER_USERS', String.raw`User:O=Shop\, Inc.`],
    ['KAFKA_SSL_PRINCIPAL_MAPPING_RULES', String.raw`RULE:^CN=(\w+)\.shop$/$1/`],
    [JAAS, String.raw`M required a="1\"2";`],
    ['MOLDAU_FIRST_USERS', String.raw`SCRAM-SHA-256=[name=a,password=1\\2\t]`]
  ] as const) {
    t.equal(read(name, text), text)
  }
})
