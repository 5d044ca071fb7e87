// TLS. Names, types, defaults and bounds are Kafka's.
import { boolean, className, ignoredRows, LATER, list, password, text, word } from './setting.ts'

export const tlsSettings = {
  'ssl.allow.dn.changes': boolean(false, 'Whether a new certificate may have another distinguished name.'),
  'ssl.allow.san.changes': boolean(false, 'Whether a new certificate may have other alternative names.'),
  'ssl.cipher.suites': list('', 'The cipher suites that may be used.', { update: 'per-broker' }),
  'ssl.client.auth': word('none', ['required', 'requested', 'none'], 'Whether clients must present a certificate.', {
    update: 'per-broker'
  }),
  'ssl.enabled.protocols': list('TLSv1.2,TLSv1.3', 'The TLS versions that may be used.', { update: 'per-broker' }),
  'ssl.endpoint.identification.algorithm': text('https', 'How host names are checked against certificates.', {
    update: 'per-broker'
  }),
  'ssl.engine.factory.class': className(
    null,
    "The class that creates TLS engines. Only Kafka's own classes are accepted.",
    { update: 'per-broker' }
  ),
  'ssl.key.password': password('Password of the private key.', { update: 'per-broker' }),
  'ssl.keystore.certificate.chain': password('Certificate chain in PEM.', { update: 'per-broker' }),
  'ssl.keystore.key': password('Private key in PEM.', { update: 'per-broker' }),
  'ssl.keystore.location': text(null, 'The key store file, with the private key and its certificates.', {
    update: 'per-broker'
  }),
  'ssl.keystore.password': password('The password of the key store file.', { update: 'per-broker' }),
  'ssl.keystore.type': text('JKS', 'The format of the key store file.', { update: 'per-broker' }),
  'ssl.principal.mapping.rules': text('DEFAULT', "How a certificate's name becomes a user name."),
  'ssl.truststore.certificates': password('Trusted certificates in PEM.', { update: 'per-broker' }),
  'ssl.truststore.location': text(null, 'The trust store file, with trusted certificates.', { update: 'per-broker' }),
  'ssl.truststore.password': password('The password of the trust store file.', { update: 'per-broker' }),
  'ssl.truststore.type': text('JKS', 'The format of the trust store file.', { update: 'per-broker' }),
  ...ignoredRows(LATER.jvm, {
    'ssl.keymanager.algorithm': text('SunX509', "Algorithm of Java's key manager.", { update: 'per-broker' }),
    'ssl.provider': text(null, "Java's security provider.", { update: 'per-broker' }),
    'ssl.secure.random.implementation': text(null, "Java's random generator.", { update: 'per-broker' }),
    'ssl.trustmanager.algorithm': text('PKIX', "Algorithm of Java's trust manager.", { update: 'per-broker' }),
    'security.providers': text(null, 'Java classes that add security providers.')
  }),
  ...ignoredRows('ssl.enabled.protocols determines the versions', {
    'ssl.protocol': text('TLSv1.3', 'The TLS version to prefer.', { update: 'per-broker' })
  })
}
