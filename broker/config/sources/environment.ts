// Settings from environment variables, as in Kafka's container images. KAFKA_LOG_DIRS sets log.dirs: `_` stands for a
// dot, `__` for an underscore, `___` for a dash. MOLDAU_HTTP_LISTENER sets moldau.http.listener. Bitnami's images use
// KAFKA_CFG_LOG_DIRS. In names of this form, each `_` stands for a dot, except in SASL_SSL and SASL_PLAINTEXT.
import { unescapedVariable } from './variable-escapes.ts'

export interface Variable {
  readonly name: string
  readonly key: string
  readonly text: string
}

export type Environment = Readonly<Record<string, string | undefined>>

/** Variables that contain the cluster id in container images. If several are set, the earliest in this list is used. */
const CLUSTER_ID_VARIABLES: readonly string[] = ['CLUSTER_ID', 'KAFKA_CLUSTER_ID', 'KAFKA_KRAFT_CLUSTER_ID']

/** Variables of Kafka's scripts and images that are not settings. */
const IMAGE_VARIABLES =
  /^KAFKA_(HEAP_OPTS|OPTS|JMX_\w+|JVM_PERFORMANCE_OPTS|GC_LOG_OPTS|\w*LOG4J\w*|DEBUG|HOME|VERSION|MODE|HEAP|LOG_DIR_OPTS|ENABLE_KRAFT|KRAFT_ENABLED|JVM_OPTS|DATA_DIRS|MOUNTED_CONF_DIR|SKIP_KRAFT_STORAGE_INIT)$|^MOLDAU_IMAGE_/

/** Matches the variables that Kubernetes sets for each Service of a namespace, for example KAFKA_SERVICE_HOST for a
 *  Service named `kafka`. */
const SERVICE_VARIABLES = /^(KAFKA|MOLDAU)_(\w+_)?(SERVICE_(HOST|PORT(_\w+)?)|PORT_\d+_(TCP|UDP|SCTP)(_\w+)?)$/
const SERVICE_ADDRESS = /^(tcp|udp|sctp):\/\//

/** These variables choose the cluster to which the moldau commands connect (clients/commands/base/connection-flags.ts). */
const COMMAND_VARIABLES = /^MOLDAU_(BOOTSTRAP|PROFILE|PROFILES_DIR)$/

/** Variables of other images whose settings have another name. */
const OTHER_NAMES: Readonly<Record<string, string>> = {
  KAFKA_CREATE_TOPICS: 'moldau.topics',
  KAFKA_INITIAL_CONTROLLERS: 'moldau.initial.controllers'
}

/** Variables whose options reach Kafka's JVM. A later option overrides an earlier one. */
const JVM_VARIABLES: readonly string[] = [
  'JAVA_TOOL_OPTIONS',
  'JDK_JAVA_OPTIONS',
  'KAFKA_HEAP_OPTS',
  'KAFKA_JVM_PERFORMANCE_OPTS',
  'KAFKA_JMX_OPTS',
  'KAFKA_OPTS',
  'EXTRA_ARGS',
  '_JAVA_OPTIONS'
]

const BITNAMI = /^KAFKA_CFG_(?=[A-Za-z])/

/**
 * Returns the variables that contain settings. If two variables set the same setting, the later one in the result wins.
 * Bitnami-style variables (KAFKA_CFG_*) come first, so the other variables override them.
 */
export function settingVariables(env: Environment): Variable[] {
  const found: Variable[] = []
  for (const [name, text] of Object.entries(env)) {
    if (text === undefined || !/^(KAFKA|MOLDAU)_[A-Za-z]/.test(name)) continue
    if (COMMAND_VARIABLES.test(name) || IMAGE_VARIABLES.test(name) || CLUSTER_ID_VARIABLES.includes(name)) continue
    if (SERVICE_VARIABLES.test(name) || (name.endsWith('_PORT') && SERVICE_ADDRESS.test(text))) continue
    const key = keyOf(name)
    found.push({ name, key, text: name.startsWith('KAFKA_') ? unescapedVariable(key, text) : text })
  }
  return [...found.filter(({ name }) => BITNAMI.test(name)), ...found.filter(({ name }) => !BITNAMI.test(name))]
}

export function keyOf(name: string): string {
  if (Object.hasOwn(OTHER_NAMES, name)) return OTHER_NAMES[name]!
  if (BITNAMI.test(name)) {
    const dotted = name.replace(BITNAMI, '').toLowerCase().replaceAll('_', '.')
    // In KAFKA_CFG_LISTENER_NAME_SASL_SSL_CLIENT_AUTH, the name of the listener is SASL.
    return dotted.replace(
      /^(listener\.name\.[^.]*sasl)\.(plaintext|ssl(?=\.(?:ssl|sasl|plain|scram|oauth|conn|max|princ)))/,
      '$1_$2'
    )
  }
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

/** The system properties that Kafka's JVM would get, such as `-Djava.security.properties=FILE` in KAFKA_OPTS. */
export function jvmProperties(env: Environment): Variable[] {
  return JVM_VARIABLES.flatMap(name =>
    [...(env[name] ?? '').matchAll(/(?<![\w-])-D([\w.-]+)(?:==?["']?([^\s"']*))?/g)].map(([, key = '', text = '']) => ({
      name,
      key,
      text
    }))
  )
}

/** The path of the JAAS file, which Kafka users pass as a JVM option. */
export function jaasFileVariable(env: Environment): Variable | null {
  const found = jvmProperties(env).findLast(({ key, text }) => key === 'java.security.auth.login.config' && text !== '')
  return found === undefined ? null : { ...found, key: 'moldau.jaas.file' }
}
