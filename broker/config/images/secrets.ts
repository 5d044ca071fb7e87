// Variables that name files with secrets: NAME_FILE, and KAFKA_SSL_*_FILENAME and _CREDENTIALS of the images of Apache
// Kafka and Confluent.
import { posix } from 'node:path'
import { usesTls } from '../endpoints.ts'
import { type Environment, keyOf } from '../sources/environment.ts'
import { underlyingKey } from '../sources/sources.ts'
import { type Disk, type Draft, exists, readSecret } from './draft.ts'

const SECRETS = '/etc/kafka/secrets'
/** Variables that are not settings, but whose values may be in files too. */
const OTHER_VARIABLES =
  /^KAFKA_((CLIENT|INTER_BROKER|CONTROLLER)_(USER|PASSWORD)S?|CERTIFICATE_PASSWORD|(KRAFT_)?CLUSTER_ID|TLS_(TYPE|CLIENT_AUTH|TRUSTSTORE_FILE)|OPTS|MOUNTED_CONF_DIR)$/

/** Replaces each variable NAME_FILE by NAME with the text of the file. Throws ERR_CONFIG. */
export async function withFileVariables(env: Environment, disk: Disk): Promise<Environment> {
  const result = { ...env }
  for (const [variable, path] of Object.entries(env)) {
    const name = /^((?:KAFKA|MOLDAU)_.+)_FILE$/.exec(variable)?.[1]
    if (name === undefined || underlyingKey(keyOf(variable)) !== null) continue
    if (!OTHER_VARIABLES.test(name) && underlyingKey(keyOf(name)) === null) continue
    delete result[variable]
    if (path) result[name] = await readSecret(disk, path, variable)
  }
  return result
}

/** Throws ERR_CONFIG if a file with a password is missing. */
export async function deriveStores(draft: Draft, disk: Disk): Promise<void> {
  // Nodes without TLS often share their variables with other nodes, but not their volumes.
  if (!draft.usedListeners.some(each => usesTls(each.protocol))) return
  const isAsked = draft.keys.some(key => key.endsWith('ssl.client.auth') && /^req/i.test(draft.text(key)))
  const trustStore = posix.join(SECRETS, draft.env.KAFKA_SSL_TRUSTSTORE_FILENAME ?? '')
  const hasTrustStore = isAsked || (await exists(disk, trustStore))
  for (const [variable, key] of [
    ['KAFKA_SSL_KEYSTORE_FILENAME', 'ssl.keystore.location'],
    ['KAFKA_SSL_KEYSTORE_CREDENTIALS', 'ssl.keystore.password'],
    ['KAFKA_SSL_KEY_CREDENTIALS', 'ssl.key.password'],
    ['KAFKA_SSL_TRUSTSTORE_FILENAME', 'ssl.truststore.location'],
    ['KAFKA_SSL_TRUSTSTORE_CREDENTIALS', 'ssl.truststore.password']
  ] as const) {
    const name = draft.use(variable).trim()
    if (name === '' || (key.startsWith('ssl.truststore') && !hasTrustStore)) continue
    // Like any variable, these replace a value from the file.
    if (draft.text(key) !== '' && !/:\d+$/.test(draft.originOf(key) ?? '')) {
      draft.warnings.push(`${variable}: without effect, because ${draft.originOf(key)} sets ${key}`)
      continue
    }
    const path = posix.join(SECRETS, name)
    const text = key.endsWith('location') ? path : await readSecret(disk, path, variable)
    draft.derived.set(key, { text, origin: variable })
  }
}
