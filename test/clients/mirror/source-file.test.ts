// The client files that people have from hosted services and from their programs, and what the brokers get of them.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { parseJaasModules } from '../../../broker/security/sasl/jaas.ts'
import { readSourceFile } from '../../../clients/commands/mirror/source-file.ts'
import { testFile } from '../../broker/security/certificates/test-stores.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'

const text = (name: string): string => testFile(name).toString()
const STORES = ['root.pem', 'ec.pem', 'ec.key', 'keytool.jks', 'keytool-trust.jks', 'chain.p12', 'PBE-SHA1-3DES.key']
const PLAIN = `org.apache.kafka.common.security.plain.PlainLoginModule required username='KEY' password='hunter2';`
const TRUST = { 'ssl.truststore.type': 'PEM', 'ssl.truststore.certificates': text('root.pem') }
const ownKey = (...chain: string[]) => ({
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.key': text('ec.key'),
  'ssl.keystore.certificate.chain': chain.map(text).join('')
})

function readerIn() {
  const path = join(
    temporaryDirectory(Object.fromEntries(STORES.map(name => [name, testFile(name)]))),
    'client.properties'
  )
  return (content: string | Buffer) => {
    writeFileSync(path, content)
    return readSourceFile(path)
  }
}

test('only TLS and SASL are sent, in every encoding', async t => {
  const read = readerIn()
  const file = `# Required connection configs
bootstrap.servers=pkc-1.example.test:9092
security.protocol=SASL_SSL
sasl.jaas.config=${PLAIN.replace(' username', ' \\\n  username')}
sasl.mechanism=PLAIN
client.dns.lookup=use_all_dns_ips
acks=all
schema.registry.url=https://registry.example.test
basic.auth.user.info=registry:registry-secret
schema.registry.ssl.truststore.location=/missing.jks
`
  const properties = { 'security.protocol': 'SASL_SSL', 'sasl.jaas.config': PLAIN, 'sasl.mechanism': 'PLAIN' }
  for (const saved of [file, Buffer.from(`\ufeff${file.replaceAll('\n', '\r\n')}`, 'utf16le')])
    t.strictSame(await read(saved), { servers: 'pkc-1.example.test:9092', properties })
  t.strictSame((await read(file.replace('SASL_SSL', 'PLAINTEXT'))).properties, { 'security.protocol': 'PLAINTEXT' })
})

test('stores of Java and files of librdkafka become inline PEM, without their passwords', async t => {
  const read = readerIn()
  const chained = ownKey('ec.pem', 'middle.pem', 'root.pem')
  const inline = (name: string): string => text(name).replaceAll('\n', '\\n')
  for (const [lines, expected] of [
    ['ssl.truststore.location=keytool-trust.jks', TRUST],
    ['ssl.keystore.location=keytool.jks|ssl.keystore.password=secret|ssl.key.password=schlüssel', chained],
    ['ssl.keystore.type=PKCS12|ssl.keystore.location=chain.p12|ssl.keystore.password=secret', chained],
    [
      'ssl.ca.location=root.pem|ssl.certificate.location=ec.pem|ssl.key.location=ec.key',
      { ...TRUST, ...ownKey('ec.pem') }
    ],
    ['ssl.certificate.location=ec.pem|ssl.key.location=PBE-SHA1-3DES.key|ssl.key.password=secret', ownKey('ec.pem')],
    [`ssl.ca.pem=${inline('root.pem')}`, TRUST],
    ['ssl.ca.location=probe|ssl.endpoint.identification.algorithm=', { 'ssl.endpoint.identification.algorithm': '' }]
  ] as const) {
    const { properties } = await read(`security.protocol=ssl\n${lines.replaceAll('|', '\n')}`)
    t.strictSame(properties, { 'security.protocol': 'SSL', ...expected }, lines.slice(0, 60))
  }
})

test("librdkafka's logins are understood, and a backslash in its password stays", async t => {
  const read = readerIn()
  const start = 'metadata.broker.list=a:1\nsecurity.protocol=sasl_plaintext\n'
  shows(t, await read(`${start}sasl.mechanisms=SCRAM-SHA-256\nsasl.password=p\\u\\\nsasl.username=u`), {
    servers: 'a:1',
    properties: { 'sasl.mechanism': 'SCRAM-SHA-256', 'sasl.username': 'u', 'sasl.password': 'p\\u\\' }
  })
  const { properties } = await read(`${start}sasl.mechanisms=OAUTHBEARER
sasl.oauthbearer.method=oidc
sasl.oauthbearer.client.id=id
sasl.oauthbearer.client.secret=hunter2
sasl.oauthbearer.token.endpoint.url=https://login.example.test/token
sasl.oauthbearer.extensions=logicalCluster=lkc-1, identityPoolId=pool-2
sasl.jaas.config=Module required ssl.truststore.location="root.pem";`)
  t.equal(properties['sasl.oauthbearer.client.credentials.client.secret'], 'hunter2')
  t.strictSame(Object.fromEntries(parseJaasModules(properties['sasl.jaas.config']!, 'test')[0]!.options), {
    ...TRUST,
    extension_logicalCluster: 'lkc-1',
    extension_identityPoolId: 'pool-2'
  })
})

test('a file that cannot be used gets a message with the cause, and without a secret', async t => {
  const read = readerIn()
  const sasl = 'security.protocol=SASL_SSL|sasl.mechanism='
  const ssl = 'security.protocol=SSL|'
  for (const [lines, message] of [
    [`${sasl}AWS_MSK_IAM`, /AWS IAM is not supported; use MSK's listener for SASL\/SCRAM/],
    [`${sasl}GSSAPI`, /Kerberos.* is not supported/],
    [`${sasl}|sasl.jaas.config=${PLAIN}`, /no sasl.mechanism/],
    [`${sasl}PLAIN|sasl.jaas.config=${PLAIN.slice(0, -1)}`, /sasl.jaas.config: expected an option, or ';'/],
    [`${sasl}PLAIN|sasl.jaas.config=${PLAIN.replace('KEY', '{{ CLUSTER_API_KEY }}')}`, /placeholder/],
    [`${sasl}PLAIN sasl.password=hunter2`, /sasl.mechanism must be one of/],
    [`${sasl}OAUTHBEARER|sasl.oauthbearer.token.endpoint.url=file:///token`, /cannot read a token from a file/],
    ['security.protocol=SASL_SSL sasl.password=hunter2', /security.protocol must be one of/],
    ['sasl.mechanism=PLAIN|sasl.password=hunter2', /but no security.protocol/],
    ['spring.kafka.properties.security.protocol=SASL_SSL', /it has spring.*; write security.protocol/],
    ['{"security.protocol": "SASL_SSL", "sasl.password": "hunter2"}', /expected a Kafka client's lines/],
    ['', /expected a Kafka client's lines/],
    [
      `${ssl}ssl.keystore.location=chain.p12|ssl.keystore.password=hunter2`,
      /chain.p12: the password of the key or trust store is wrong/
    ],
    [`${ssl}ssl.truststore.location=missing.jks`, /ssl.truststore.location missing.jks: there is no such file/],
    [`${ssl}ssl.key.location=-----BEGIN PRIVATE KEY-----hunter2`, /must name a file/],
    [`${ssl}ssl.key.location=ec.key`, /a private key, but no certificate/],
    [`${ssl}ssl.ca.location=root.pem|ssl.truststore.location=root.pem`, /are both set/],
    [`${ssl}enable.ssl.certificate.verification=false`, /name the source's CA certificate/]
  ] as const) {
    const failure = await read(lines.replaceAll('|', '\n')).catch(error => error)
    shows(t, failure, { code: 'ERR_CONFIG', message }, `${message}`)
    t.match(failure.message, /client\.properties: /)
    t.notMatch(failure.message, /hunter2/i)
  }
})
