// Creates keys and certificates with a package of the image, because Node.js cannot sign a certificate.
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { createRequire } from 'node:module'

const DAY_MS = 86_400_000
/** The tags of GeneralName in RFC 5280. */
const DNS_NAME = 2
const IP_ADDRESS = 7

/** Returns the files of a TLS Secret. `authority` has the same files; without it, the result is an authority itself. */
export function issue({ commonName, days, hosts = [], addresses = [], authority }) {
  const { pki, md } = createRequire('/opt/moldau/node_modules/moldau/')('node-forge')
  const { publicKey, privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' }
  })
  const certificate = pki.createCertificate()
  certificate.serialNumber = `01${randomBytes(16).toString('hex')}`
  certificate.publicKey = pki.publicKeyFromPem(publicKey)
  // The clocks of other machines may be behind.
  certificate.validity.notBefore = new Date(Date.now() - DAY_MS)
  certificate.validity.notAfter = new Date(Date.now() + days * DAY_MS)
  certificate.setSubject([{ name: 'commonName', value: commonName }])
  const issuer = authority ? pki.certificateFromPem(authority['tls.crt']) : certificate
  certificate.setIssuer(issuer.subject.attributes)
  certificate.setExtensions([
    { name: 'basicConstraints', critical: true, cA: !authority },
    { name: 'keyUsage', critical: true, digitalSignature: true, keyEncipherment: true, keyCertSign: !authority },
    { name: 'subjectKeyIdentifier' },
    ...(authority ? nodeExtensions(issuer, hosts, addresses) : [])
  ])
  certificate.sign(pki.privateKeyFromPem(authority?.['tls.key'] ?? privateKey), md.sha256.create())
  return { 'tls.key': privateKey, 'tls.crt': pki.certificateToPem(certificate).replaceAll('\r', '') }
}

function nodeExtensions(issuer, hosts, addresses) {
  const altNames = [
    ...hosts.map(value => ({ type: DNS_NAME, value })),
    ...addresses.map(ip => ({ type: IP_ADDRESS, ip }))
  ]
  const { subjectKeyIdentifier } = issuer.getExtension('subjectKeyIdentifier')
  return [
    { name: 'subjectAltName', altNames },
    { name: 'extKeyUsage', serverAuth: true, clientAuth: true },
    // Strict clients, such as those of Python 3.13, require it.
    { name: 'authorityKeyIdentifier', keyIdentifier: Buffer.from(subjectKeyIdentifier, 'hex').toString('latin1') }
  ]
}
