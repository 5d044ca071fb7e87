// Reads settings from a properties file, the environment, and flags. Flags take precedence over the environment, and
// the environment over the file. An unknown key in a file or in the environment only causes a warning, because the key
// may belong to a plug-in. An unknown key in a flag is an error.
import { MoldauError } from '../../../protocol/failure.ts'
import { differsByListener } from '../settings/of-listener.ts'
import { nearestKey, settingOf, settingRefusal } from '../settings/table.ts'
import { clusterIdVariable, jaasFileVariable, settingVariables } from './environment.ts'
import type { SettingsFile } from './file-text.ts'
import { readProperties } from './properties.ts'
import { withProvidedValues } from './providers.ts'

/** The text of a value and the place where it was given. */
export interface Given {
  readonly text: string
  /** The place as shown in messages: `server.properties:12`, `KAFKA_NODE_ID`, `--set`. */
  readonly origin: string
}

export interface Sources {
  readonly file?: SettingsFile | undefined
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /** Settings in the form `key=value`. */
  readonly set?: readonly string[] | undefined
  /** How messages name the source of `set`, if it is not the flag `--set`. */
  readonly setOrigin?: string | undefined
}

/** How messages name the source of built-in values. */
export const BUILT_IN = 'the defaults'

/**
 * The settings in WITHOUT_FILE that suit only a single-node cluster. A larger cluster uses Kafka's defaults for these
 * settings.
 */
export const WHERE_ALONE: Readonly<Record<string, string>> = {
  'offsets.topic.replication.factor': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

/** The settings of a broker that starts without a file. Only clients on the same machine can reach it. */
export const WITHOUT_FILE: Readonly<Record<string, string>> = {
  'node.id': '1',
  'process.roles': 'broker,controller',
  listeners: 'PLAINTEXT://localhost:9092',
  'log.dirs': './moldau-data',
  ...WHERE_ALONE,
  'group.initial.rebalance.delay.ms': '0',
  'moldau.http.listener': 'localhost:9094'
}

/** Settings that Kafka 4.0 has removed, but that old files still contain. */
const RETIRED =
  /^(zookeeper\.|password\.encoder\.|inter\.broker\.protocol\.version$|log\.message\.(format\.version|downconversion\.enable|timestamp\.difference\.max\.ms)$|control\.plane\.listener\.name$|broker\.id\.generation\.enable$|reserved\.broker\.max\.id$|offsets\.commit\.required\.acks$|auto\.include\.jmx\.reporter$|group\.coordinator\.new\.enable$|delegation\.token\.master\.key$|leader\.imbalance\.per\.broker\.percentage$|confluent\.support\.)/

export interface Gathered {
  readonly values: ReadonlyMap<string, Given>
  readonly warnings: readonly string[]
}

export function gather({ file, env = {}, set = [], setOrigin = '--set' }: Sources): Gathered {
  const values = new Map<string, Given>()
  const warnings: string[] = []
  if (file === undefined) {
    for (const [key, text] of Object.entries(WITHOUT_FILE)) values.set(key, { text, origin: BUILT_IN })
  } else {
    fromFile(file, values, warnings)
  }
  fromEnvironment(env, values, warnings)
  for (const assignment of set) fromFlag(assignment, setOrigin, values)
  if (file !== undefined && values.size === 0) {
    const why = 'it has no settings (to start with defaults on localhost, omit the file)'
    throw new MoldauError('ERR_CONFIG', `settings file ${file.path}: ${why}`)
  }
  replacePlaceholders(values, { ...process.env, ...env }, warnings)
  warnings.push(...ignoredOnes(values))
  return { values, warnings }
}

function replacePlaceholders(values: Map<string, Given>, env: NonNullable<Sources['env']>, warnings: string[]): void {
  const texts = withProvidedValues(new Map([...values].map(([key, { text }]) => [key, text])), env)
  for (const [key, { origin }] of values) {
    const text = texts.get(key) as string
    values.set(key, { text, origin })
    const open = /\$\{[^}]*\}|\{\{.*\}\}/.exec(text)?.[0]
    if (open === undefined) continue
    const what = mayBeSecret(key) ? 'a placeholder' : open
    warnings.push(`${origin}: ${key}: ${what} is used literally, because no provider in config.providers replaces it`)
  }
}

/** Unknown settings count as secret, because they may be misspelled passwords. */
export function mayBeSecret(key: string): boolean {
  return (settingOf('broker', keyOfListener(key) ?? key)?.type ?? 'password') === 'password'
}

/**
 * If a line of a PEM key or of a JAAS entry lacks its final backslash, the next line is read as the name of a setting.
 * That name is really part of a secret, so messages must not show it.
 */
function shownKey(key: string): string {
  return /^[\w+/]{24,}$|["']/.test(key) ? '[hidden]' : key
}

export function withoutSingleNodeDefaults(values: ReadonlyMap<string, Given>): ReadonlyMap<string, Given> {
  return new Map([...values].filter(([key, { origin }]) => origin !== BUILT_IN || !(key in WHERE_ALONE)))
}

/** Throws if the file contains no known setting. The file is then probably damaged, or is not a settings file. If the
 *  file were accepted, the broker would start with the defaults and listen on all addresses. */
function fromFile(file: SettingsFile, values: Map<string, Given>, warnings: string[]): void {
  const properties = readProperties(file.text, file.path)
  const [first] = properties
  if (first !== undefined && properties.every(({ key }) => underlyingKey(key) === null)) {
    const where = `${file.path}:${first.line}`
    const what = `the first is '${shownKey(first.key).slice(0, 60)}'`
    throw new MoldauError('ERR_CONFIG', `${where}: this file contains no known setting; ${what}`)
  }
  for (const { key, value, line } of properties) {
    const origin = `${file.path}:${line}`
    const earlier = values.get(key)
    if (earlier !== undefined)
      warnings.push(`${origin}: ${key} is set twice; this value is used, not the one from ${earlier.origin}`)
    if (file.isLatin1 === true && /[^\0-\x7f]/.test(key + value)) {
      warnings.push(
        `${origin}: ${mayBeSecret(key) ? shownKey(key) : `${key}=${value}`} was read as Latin-1, as Kafka does; if it is wrong, save the file as UTF-8`
      )
    }
    const pitfall = pitfallIn(key, value)
    if (pitfall !== null) warnings.push(`${origin}: ${key}: ${pitfall}`)
    take(key, { text: value, origin }, values, warnings)
  }
}

/** Returns a warning if the value contains characters that are special in other file formats, but ordinary text in a
 *  properties file. */
function pitfallIn(key: string, value: string): string | null {
  if (/^(["']).*\1$|^[\u201c\u201e].*[\u201c\u201d]$/.test(value)) return 'the quotation marks are part of the value'
  // The warning does not contain the value, because the value may be secret.
  if (/[ \t]#/.test(value)) return 'the # and what follows are part of the value; a comment needs a line of its own'
  // In a properties file, a single backslash is an escape character, so C:\data becomes C:data.
  const lostBackslash = /\.(dirs?|location)$/.test(key) && /(^|,)\s*[A-Za-z]:(?![\\/])/.test(value)
  return lostBackslash ? `it is read as ${value}; write / or \\\\ instead of a single backslash` : null
}

function fromEnvironment(
  env: Readonly<Record<string, string | undefined>>,
  values: Map<string, Given>,
  warnings: string[]
): void {
  for (const { name, key, text } of settingVariables(env)) take(key, { text, origin: name }, values, warnings)
  const jaas = jaasFileVariable(env)
  if (jaas !== null && !values.has(jaas.key)) values.set(jaas.key, { text: jaas.text, origin: jaas.name })
  const cluster = clusterIdVariable(env)
  if (cluster === null || values.has(cluster.key)) return
  // An invalid id is not an error, because the variable may belong to another program.
  const refusal = settingRefusal('broker', cluster.key, cluster.text)
  if (refusal === null) values.set(cluster.key, { text: cluster.text, origin: cluster.name })
  else warnings.push(`${cluster.name}: ignored as the id of the cluster; ${refusal}`)
}

function fromFlag(assignment: string, origin: string, values: Map<string, Given>): void {
  const at = assignment.indexOf('=')
  if (at < 1) throw new MoldauError('ERR_CONFIG', `${origin} ${assignment}: must be key=value`)
  const key = assignment.slice(0, at).trim()
  if (underlyingKey(key) === null) throw new MoldauError('ERR_CONFIG', `${origin}: ${unknownReason(key)}`)
  values.set(key, { text: assignment.slice(at + 1), origin })
}

function take(key: string, given: Given, values: Map<string, Given>, warnings: string[]): void {
  if (underlyingKey(key) === null) warnings.push(`${given.origin}: ${unknownReason(key)}`)
  else values.set(key, given)
}

/** Returns why a key is not accepted, with a similar key as a suggestion. */
export function unknownReason(key: string): string {
  if (RETIRED.test(key)) return `${key} has no meaning since Kafka 4.0`
  const nearest = nearestKey(key)
  return `unknown setting ${shownKey(key)}${nearest === null ? '' : `; did you mean ${nearest}?`}`
}

/** If `key` applies to one listener (`listener.name.NAME.KEY`, or `listener.name.NAME.MECHANISM.KEY` for SASL), returns
 *  the key without this prefix. Returns other known keys unchanged, and null for an unknown key. */
export function keyOfListener(key: string): string | null {
  if (settingOf('broker', key) !== undefined) return key
  const behind = /^listener\.name\.[^.]+\.(.+)$/.exec(key)?.[1] ?? ''
  return [behind, behind.slice(behind.indexOf('.') + 1)].find(each => settingOf('broker', each) !== undefined) ?? null
}

/** Returns the broker setting that decides whether `key` has an effect, or null for an unknown key. Usually this is
 *  `key` itself. For a setting of one listener, it is the key without the listener. For a plug-in of tiered storage, it
 *  is remote.log.storage.system.enable. */
export function underlyingKey(key: string): string | null {
  if (/^config\.providers\.[^.]+\.class$/.test(key)) return 'config.providers'
  return keyOfListener(key) ?? (/^(rsm|rlmm)\.config\./.test(key) ? 'remote.log.storage.system.enable' : null)
}

/** Returns why a dynamic broker setting is invalid, or null if it is valid. An unknown name counts as valid, as in
 *  Kafka (DynamicBrokerConfig.validate), because it may belong to a plug-in or a newer version. */
export function dynamicRefusal(key: string, value: string): string | null {
  if (settingOf('broker quota', key) !== undefined) return settingRefusal('broker quota', key, value)
  const known = keyOfListener(key)
  return known === null ? null : settingRefusal('broker', known, value)
}

/** Warns about settings that were configured but have no effect. Settings with the same reason share one warning. */
function ignoredOnes(values: ReadonlyMap<string, Given>): string[] {
  const byReason = new Map<string, string[]>()
  for (const [key, { text, origin }] of values) {
    const known = underlyingKey(key)
    const setting = known === null ? undefined : settingOf('broker', known)
    if (setting === undefined || origin === BUILT_IN) continue
    const oneForAll =
      key.startsWith('listener.name.') && !differsByListener(known ?? '') ? 'one value applies to all listeners' : null
    const why = setting.ignored ?? oneForAll
    // Do not warn about an ignored setting if its value is the default.
    if (why === null || (key === known && text.trim() === setting.defaultText)) continue
    byReason.set(why, [...(byReason.get(why) ?? []), key])
  }
  return [...byReason].map(([why, keys]) => `without effect: ${keys.join(', ')} (${why})`)
}
