// Does in the cluster what templates/secrets.yaml does in Helm: creates the missing passwords and the authority, and issues
// the certificate if it is missing or needs other names.
import { createHash, randomBytes } from 'node:crypto'
import { request } from './api.mjs'
import { issue } from './certificates.mjs'

const { name, namespace, labels, users, names } = JSON.parse(process.env.WANTED)
const SECRETS = `/api/v1/namespaces/${namespace}/secrets`
const CHECKSUM = 'moldau/names-checksum'
/** Argo CD would otherwise delete a Secret of the release that is not in the rendering. */
const KEPT = {
  'argocd.argoproj.io/sync-options': 'Prune=false',
  'argocd.argoproj.io/compare-options': 'IgnoreExtraneous'
}

async function bodyOf(response) {
  const body = await response.json()
  if (!response.ok) throw new Error(body.message)
  return body
}

/** Returns the Secret's files. The API server refuses the write if another job has written first. */
async function ensure(suffix, type, makeFiles, checksum = undefined) {
  const path = `${SECRETS}/${name}-${suffix}`
  const found = await request(path)
  const isNew = found.status === 404
  const secret = isNew ? { type, metadata: { name: `${name}-${suffix}`, labels } } : await bodyOf(found)
  const { metadata } = secret
  if (isNew || metadata.annotations?.[CHECKSUM] !== checksum) secret.stringData = makeFiles()
  metadata.annotations = { ...metadata.annotations, ...KEPT, [CHECKSUM]: checksum }
  const { data } = await bodyOf(await (isNew ? request(SECRETS, 'POST', secret) : request(path, 'PUT', secret)))
  console.log(`${metadata.name}: ${secret.stringData ? 'generated' : 'kept'}`)
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, atob(value)]))
}

for (const username of users) {
  const makeLogin = () => ({ username, password: randomBytes(16).toString('hex') })
  await ensure(`user-${username}`, 'kubernetes.io/basic-auth', makeLogin)
}
if (names) {
  const makeAuthority = () => issue({ commonName: `${name} authority`, days: 7300 })
  const authority = await ensure('authority', 'kubernetes.io/tls', makeAuthority)
  const checksum = createHash('sha256').update(JSON.stringify(names)).update(authority['tls.crt']).digest('hex')
  const makeFiles = () => ({
    ...issue({ commonName: name, days: 3650, ...names, authority }),
    'ca.crt': authority['tls.crt']
  })
  await ensure('tls', 'kubernetes.io/tls', makeFiles, checksum)
}
