// Starts nodes with the image and the settings of a new revision, and fails if one of them exits. The directory of such a
// node is empty, and the other voter is a socket of this program, so it touches neither the cluster nor the object store.
// A node has accepted its settings, certificates and files when it contacts that voter.
import { spawn } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createServer } from 'node:net'

const { FIRST_NODE_ID, POD_DOMAIN, TRIED_PODS, VOTING_PODS } = process.env
const SETTINGS = '/tmp/server.properties'
const OTHER_VOTER_ID = 9999

function selfSignedFiles() {
  const { pki, md } = createRequire('/opt/moldau/node_modules/moldau/')('node-forge')
  const { publicKey, privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' }
  })
  const name = [{ name: 'commonName', value: 'trial' }]
  const certificate = pki.createCertificate()
  certificate.serialNumber = '01'
  certificate.publicKey = pki.publicKeyFromPem(publicKey)
  certificate.validity.notAfter = new Date(Date.now() + 365 * 86_400_000)
  certificate.setSubject(name)
  certificate.setIssuer(name)
  certificate.setExtensions([{ name: 'subjectAltName', altNames: [{ type: 2, value: `*.${POD_DOMAIN}` }] }])
  certificate.sign(pki.privateKeyFromPem(privateKey), md.sha256.create())
  const pem = pki.certificateToPem(certificate)
  return { 'tls.key': privateKey, 'tls.crt': pem, 'ca.crt': pem }
}

/** Helm creates the Secrets of a release after this job. Substitutes stand in for those that do not exist yet. */
function writeSettings() {
  let settings = readFileSync('/etc/moldau/config/server.properties', 'utf8')
  const substitute = (volume, expected, makeFiles) => {
    const mounted = `/etc/moldau/${volume}`
    if (!existsSync(mounted) || existsSync(`${mounted}/${expected}`)) return
    mkdirSync(`/tmp/${volume}`)
    for (const [name, text] of Object.entries(makeFiles())) writeFileSync(`/tmp/${volume}/${name}`, text)
    settings = settings.replaceAll(new RegExp(`${mounted}(?=[/:])`, 'g'), `/tmp/${volume}`)
  }
  substitute('tls', 'tls.crt', selfSignedFiles)
  substitute('login', 'password', () => ({ password: randomUUID() }))
  writeFileSync(SETTINGS, settings)
}

async function starts(pod) {
  const number = Number(pod.split('-').at(-1))
  const voter = createServer(socket => socket.destroy()).listen(0, '127.0.0.1')
  await once(voter, 'listening')
  const voters = [`${OTHER_VOTER_ID}@127.0.0.1:${voter.address().port}`]
  if (number < Number(VOTING_PODS)) voters.push(`${Number(FIRST_NODE_ID) + number}@127.0.0.1:9093`)
  const isolation = ['--set', `controller.quorum.voters=${voters}`, '--set', `log.dirs=/data/${pod}`]
  const node = spawn('bash', ['/etc/moldau/config/start.sh', SETTINGS, ...isolation], {
    env: { ...process.env, POD_NAME: pod },
    stdio: 'inherit'
  })
  const ended = once(node, 'exit')
  const hasStarted = await Promise.race([once(voter, 'connection').then(() => true), ended.then(() => false)])
  node.kill('SIGKILL')
  await ended
  voter.close()
  return hasStarted
}

writeSettings()
for (const pod of TRIED_PODS.split(' ')) {
  if (await starts(pod)) continue
  console.error(`${pod} would not start with this image and these settings.`)
  process.exit(1)
}
