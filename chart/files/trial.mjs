// Starts nodes with the image and the settings of a new revision, and fails if one of them exits. The directory of such a
// node is empty, and the other voter is a socket of this program, so it touches neither the cluster nor the object store.
// A node has accepted its settings, certificates and files when it contacts that voter.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { issue } from './certificates.mjs'

const { FIRST_NODE_ID, POD_DOMAIN, TRIED_EXTRAS, TRIED_OPTIONS, TRIED_PODS, VOTING_PODS } = process.env
const SETTINGS = '/tmp/server.properties'
const OTHER_VOTER_ID = 9999
const DRAIN_MS = 1000

function tlsFiles() {
  const authority = issue({ commonName: 'trial authority', days: 365 })
  const files = issue({ commonName: 'trial', days: 365, hosts: [`*.${POD_DOMAIN}`], authority })
  return { ...files, 'ca.crt': authority['tls.crt'] }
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
  substitute('tls', 'tls.crt', tlsFiles)
  substitute('login', 'password', () => ({ password: randomUUID() }))
  writeFileSync(SETTINGS, settings)
}

/** Returns the error output of a node that exits, or null if it starts. */
async function failureOf(pod) {
  const number = Number(pod.split('-').at(-1))
  const voter = createServer(socket => socket.destroy()).listen(0, '127.0.0.1')
  await once(voter, 'listening')
  const voters = [`${OTHER_VOTER_ID}@127.0.0.1:${voter.address().port}`]
  if (number < Number(VOTING_PODS)) voters.push(`${Number(FIRST_NODE_ID) + number}@127.0.0.1:9093`)
  const isolation = ['--set', `controller.quorum.voters=${voters}`, '--set', `log.dirs=/data/${pod}`]
  const node = spawn('bash', ['/etc/moldau/config/start.sh', 'start', ...isolation], {
    env: { ...process.env, HOSTNAME: pod, NODE_OPTIONS: TRIED_OPTIONS, TRIED_SETTINGS: SETTINGS },
    stdio: ['ignore', 'inherit', 'pipe']
  })
  let errors = ''
  node.stderr.on('data', chunk => {
    errors += chunk
    process.stderr.write(chunk)
  })
  const ended = once(node, 'exit')
  // A background process of an init script may keep the pipe open.
  const drained = Promise.race([once(node, 'close'), ended.then(() => pause(DRAIN_MS))])
  const hasStarted = await Promise.race([once(voter, 'connection').then(() => true), ended.then(() => false)])
  node.kill('SIGKILL')
  await drained
  node.stderr.destroy()
  voter.close()
  return hasStarted ? null : errors
}

/** The kubelet's own entries in a volume begin with two dots. */
function isEmpty(path) {
  return statSync(path).isDirectory() && readdirSync(path).every(name => name.startsWith('..'))
}

/** The variables and volumes that may explain a failure, because a real pod will have other content in them. */
function unavailableExtras(errors) {
  const { variables, paths, hasParent } = JSON.parse(TRIED_EXTRAS)
  // A parent chart updates its Secrets and ConfigMaps after this job.
  const volumes = paths.filter(path => errors.includes(path) && (hasParent || isEmpty(path)))
  return [...variables.filter(name => !(name in process.env)), ...volumes]
}

writeSettings()
for (const pod of TRIED_PODS.split(' ')) {
  const errors = await failureOf(pod)
  if (errors === null) continue
  const unavailable = unavailableExtras(errors)
  if (unavailable.length === 0) {
    console.error(`${pod} would not start with this image and these settings.`)
    process.exit(1)
  }
  console.error(`The settings of ${pod} cannot be checked without the content of ${unavailable.join(', ')}.`)
}
