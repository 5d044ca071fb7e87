// Settings from environment variables, as in Kafka's container images. KAFKA_LOG_DIRS sets log.dirs: `_` stands for a
// dot, `__` for an underscore, `___` for a dash. MOLDAU_HTTP_LISTENER sets moldau.http.listener. Bitnami's images use
// KAFKA_CFG_LOG_DIRS. In names of this form, each `_` stands for a dot.
import { unescapedVariable } from './variable-escapes.ts'

export interface Variable {
  readonly name: string
  readonly key: string
  readonly text: string
}

type Environment = Readonly<Record<string, string | undefined>>

/** Variables that contain the cluster id in container images. If several are set, the earliest in this list is used. */
const CLUSTER_ID_VARIABLES: readonly string[] = ['CLUSTER_ID', 'KAFKA_CLUSTER_ID', 'KAFKA_KRAFT_CLUSTER_ID']

/** Variables of Kafka's scripts and images that are not settings. */
const IMAGE_VARIABLES =
  /^KAFKA_(HEAP_OPTS|OPTS|JMX_\w+|JVM_PERFORMANCE_OPTS|GC_LOG_OPTS|\w*LOG4J\w*|DEBUG|HOME|VERSION|MODE|HEAP|LOG_DIR_OPTS|ENABLE_KRAFT)$/

/** Matches the variables that Kubernetes sets for each Service of a namespace, for example KAFKA_SERVICE_HOST for a
 *  Service named `kafka`. */
const SERVICE_VARIABLES = /^(KAFKA|MOLDAU)_(\w+_)?(SERVICE_(HOST|PORT(_\w+)?)|PORT_\d+_(TCP|UDP|SCTP)(_\w+)?)$/
const SERVICE_ADDRESS = /^(tcp|udp|sctp):\/\//

/** This variable contains the address to which the moldau commands connect (clients/commands/base/connection-flags.ts). */
const BOOTSTRAP_VARIABLE = 'MOLDAU_BOOTSTRAP'

/** In older container images, this variable contains the topics to create at the start. */
const TOPICS_VARIABLE = 'KAFKA_CREATE_TOPICS'

const BITNAMI = /^KAFKA_CFG_(?=[A-Z])/

/**
 * Returns the variables that contain settings. If two variables set the same setting, the later one in the result wins.
 * Bitnami-style variables (KAFKA_CFG_*) come first, so the other variables override them.
 */
export function settingVariables(env: Environment): Variable[] {
  const found: Variable[] = []
  for (const [name, text] of Object.entries(env)) {
    if (text === undefined || !/^(KAFKA|MOLDAU)_[A-Z]/.test(name)) continue
    if (name === BOOTSTRAP_VARIABLE || IMAGE_VARIABLES.test(name) || CLUSTER_ID_VARIABLES.includes(name)) continue
    if (SERVICE_VARIABLES.test(name) || (name.endsWith('_PORT') && SERVICE_ADDRESS.test(text))) continue
    const key = keyOf(name)
    found.push({ name, key, text: name.startsWith('KAFKA_') ? unescapedVariable(key, text) : text })
  }
  return [...found.filter(({ name }) => BITNAMI.test(name)), ...found.filter(({ name }) => !BITNAMI.test(name))]
}

function keyOf(name: string): string {
  if (name === TOPICS_VARIABLE) return 'moldau.topics'
  if (BITNAMI.test(name)) return name.replace(BITNAMI, '').toLowerCase().replaceAll('_', '.')
  const words = name.replace(/^KAFKA_/, '').toLowerCase()
  return words.replace(/_+/g, run => (run.length === 1 ? '.' : run.length === 2 ? '_' : '-'))
}

/** The variable that contains the cluster id, or null. */
export function clusterIdVariable(env: Environment): Variable | null {
  const name = CLUSTER_ID_VARIABLES.find(each => (env[each] ?? '').trim() !== '')
  return name === undefined ? null : { name, key: 'moldau.cluster.id', text: env[name]! }
}

/** The environment without variables that contain the cluster id. */
export function withoutClusterId(env: Environment): Environment {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !CLUSTER_ID_VARIABLES.includes(name)))
}

/** Extracts the path of the JAAS file from KAFKA_OPTS, where Kafka users pass it as a JVM option. */
export function jaasFileVariable(env: Environment): Variable | null {
  const text = /-Djava\.security\.auth\.login\.config==?["']?([^\s"']+)/.exec(env.KAFKA_OPTS ?? '')?.[1]
  return text === undefined ? null : { name: 'KAFKA_OPTS', key: 'moldau.jaas.file', text }
}
