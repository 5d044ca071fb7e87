// Tests which values without effect stop the start, and which only cause a warning.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'

const OPEN = 'listeners=PLAINTEXT://:9092'
const TLS = 'listeners=OUT_TLS://:9093\nlistener.security.protocol.map=OUT_TLS:SSL,OTHER:SSL'
const SASL = 'listeners=SASL_PLAINTEXT://:9093'
const MUTUAL = `${TLS}\nssl.client.auth=required`
const AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

/** `line` is a variable if it begins with a capital letter. */
function load(base: string, line: string): readonly string[] {
  const [name = '', value] = line.split(/=(.*)/)
  const isVariable = /^[A-Z]/.test(name)
  const file = { path: 'file', text: isVariable ? base : `${base}\n${line}` }
  return loadConfig({ file, env: isVariable ? { [name]: value } : {} }).warnings
}

test('a value without effect stops the start if the broker would be more open', async t => {
  for (const [base, line] of [
    [OPEN, `authoriser.class.name=${AUTHORIZER}`],
    [OPEN, `KAFKA_AUTHORIZER_CLASS=${AUTHORIZER}`],
    [OPEN, `acl.plugin=${AUTHORIZER}`],
    [OPEN, `listener.name.plaintext.authorizer.class.name=${AUTHORIZER}`],
    [OPEN, `KAFKA_OPTS=-Dauthorizer.class.name=${AUTHORIZER}`],
    [OPEN, 'KAFKA_LISTENER=SASL_SSL://:9092'],
    [OPEN, 'listeners.security.protocol.map=PLAINTEXT:SSL'],
    [OPEN, 'KAFKA_SECURITY_PROTOCOL=SASL_SSL'],
    [OPEN, 'ssl.enabled=true'],
    [OPEN, 'KAFKA_CONFLUENT_AUTHORIZER_ACCESS_RULE_PROVIDERS=CONFLUENT'],
    [OPEN, 'ldap.java.naming.provider.url=ldap://directory'],
    [OPEN, 'create.topic.policy.class.name=shop.Policy'],
    [OPEN, 'principal.builder.clas=shop.Builder'],
    ['advertised.listeners=PLAINTEXT://kafka:9092', 'listners=PLAINTEXT://127.0.0.1:9092'],
    [TLS, 'ssl.client.auht=required'],
    [TLS, 'ssl.client.authentication=REQUIRED'],
    [TLS, 'KAFKA_SSL_CLIENT_AUTH_REQUIRED=true'],
    [TLS, 'KAFKA_LISTENER_NAME_OUT_TLS_SSL_CLIENT_AUTH=required'],
    [TLS, 'listener.name.OUT_TLS.ssl.client.auth=required'],
    [TLS, 'listener.name.ssl.ssl.client.auth=required'],
    [TLS, 'listener.name.external.ssl.client.auth=required'],
    [TLS, 'listener.out_tls.ssl.client.auth=required'],
    [TLS, 'ssl.enabled.protocol=TLSv1.3'],
    [TLS, 'ssl.trustmanager.algorithm=Spiffe'],
    [TLS, 'JAVA_TOOL_OPTIONS=-Dcom.sun.net.ssl.checkRevocation=true'],
    [MUTUAL, 'ssl.truststore.locaton=/ca.jks'],
    [MUTUAL, 'KAFKA_OPTS=-Xmx1g -Djavax.net.ssl.trustStore=/ca.jks'],
    [SASL, 'KAFKA_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_SERVER_CALLBACK_HANDLER_CLASS=shop.Handler'],
    [SASL, 'sasl.oauthbearer.expected.audiences=shop']
  ] as const) {
    const origin = /^[A-Z]/.test(line) ? line.replace(/=.*/, '') : 'file:\\d'
    t.throws(() => load(base, line), new RegExp(`^${origin}: .* has no effect .*less secure than configured`), line)
  }
})

test('other values without effect do not stop the start', async t => {
  for (const [base, line] of [
    [OPEN, 'num.partitons=3'],
    [OPEN, 'authoriser.class.name='],
    [OPEN, 'ssl.client.auht=required'],
    [OPEN, 'KAFKA_SECURITY_PROTOCOL=PLAINTEXT'],
    [OPEN, 'KAFKA_LISTENER=PLAINTEXT://localhost:9092'],
    [OPEN, 'KAFKA_ZOOKEEPER_SSL_CLIENT_ENABLE=true'],
    [OPEN, 'confluent.metrics.reporter.security.protocol=SASL_SSL'],
    [OPEN, 'KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR=1'],
    [OPEN, 'KAFKA_JMX_OPTS=-Dcom.sun.management.jmxremote.authenticate=true -Djava.security.properties=/a'],
    [OPEN, 'create.topic.policy.class.name='],
    [TLS, 'KAFKA_SECURITY_PROTOCOL=SSL'],
    [TLS, 'ssl.client.auht=none'],
    [TLS, 'ssl.trustmanager.algorithm=SunX509'],
    [TLS, 'listener.name.other.ssl.client.auth=required'],
    [TLS, 'listener.name.out_tls.ssl.client.auth=required'],
    [`${SASL}\nsasl.enabled.mechanisms=PLAIN`, 'KAFKA_SSL_ENABLED_MECHANISMS=PLAIN,SSL'],
    [MUTUAL, 'ssl.client.authentication=required'],
    [SASL, 'listener.name.sasl_plaintext.plain.connections.max.reauth.ms=1000']
  ] as const) {
    t.doesNotThrow(() => load(base, line), line)
  }
  t.doesNotThrow(
    () => loadConfig({ env: { KAFKA_SECURITY_PROTOCOL: 'SASL_SSL' } }),
    'the variable of a client, on localhost'
  )
})

test('of two variables for one setting, the one that asks for security is not dropped', async t => {
  const env = { KAFKA_CFG_AUTHORIZER_CLASS_NAME: AUTHORIZER, KAFKA_AUTHORIZER_CLASS_NAME: '' }
  t.throws(() => loadConfig({ env }), /^KAFKA_CFG_AUTHORIZER_CLASS_NAME: .*KAFKA_AUTHORIZER_CLASS_NAME replaces it/)
})
