// Reads settings from a properties file, the environment, and flags. Flags take precedence over the environment, and
// the environment over the file. An unknown key in a file or in the environment causes a warning, because the key may
// belong to a plug-in; ../unhonoured.ts refuses those that protect the broker. An unknown key in `--set` is an error.
import path from 'node:path'
import { MoldauError } from '../../../protocol/failure.ts'
import { readProperties } from '../../../protocol/properties.ts'
import { differsByListener } from '../settings/of-listener.ts'
import { readList } from '../settings/setting.ts'
import { nearestKey, settingOf, settingRefusal } from '../settings/table.ts'
import { clusterIdVariable, jaasFileVariable, jvmProperties, settingVariables } from './environment.ts'
import type { SettingsFile } from './file-text.ts'
import { withProvidedValues } from './providers.ts'

/** The text of a value and the place where it was given. */
export interface Given {
  readonly text: string
  /** The place as shown in messages: `server.properties:12`, `KAFKA_NODE_ID`, `--set`. */
  readonly origin: string
  /** Set if config providers gave a part of the text. Returns the text with their present values. Throws ERR_CONFIG. */
  readonly readAgain?: () => string
  /** True for a value of WITHOUT_FILE that completes a named file. Kafka has another default for it. */
  readonly isBesideFile?: boolean
}

export interface Sources {
  readonly file?: SettingsFile | undefined
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /** Settings in the form `key=value`. */
  readonly set?: readonly string[] | undefined
  /** How messages name the source of `set`, if it is not the flag `--set`. */
  readonly setOrigin?: string | undefined
  /** Like `set`, from Kafka's flag `--override`, which accepts unknown keys. */
  readonly overrides?: readonly string[] | undefined
  /** The source of `overrides`, if it is not the flag `--override`. */
  readonly overridesOrigin?: string | undefined
  /** True if the file takes precedence over the environment, as in kafka-server-start and in Bitnami's image. */
  readonly isFileFirst?: boolean | undefined
  /** True if the file was found and not named, so that the defaults of a start without a file apply too. */
  readonly isFileFound?: boolean | undefined
  /** Values that were derived from all other sources (../images), and that replace theirs. */
  readonly derived?: ReadonlyMap<string, Given> | undefined
}

/** The sources that a command line names. */
export type Arguments = Pick<Sources, 'file' | 'set' | 'overrides' | 'isFileFirst'>

/** A value that was given, but has no effect. */
export interface Unused extends Given {
  readonly key: string
  /** The source of the value that is used instead. */
  readonly replacedBy?: string
}

/** How messages name the source of built-in values. */
export const BUILT_IN = 'the defaults'
/** The source of values that a running broker has reported. The caller names that broker, so no message begins with it. */
export const REPORTED = 'as reported'

/** Begins a message about a value with the place where the value was given. */
export function withOrigin(origin: string, message: string): string {
  return origin === REPORTED ? message : `${origin}: ${message}`
}

/** The settings of a broker that starts without a file. Only clients on the same machine can reach it. A file changes only
 *  those that it names. */
export const WITHOUT_FILE: Readonly<Record<string, string>> = {
  'node.id': '1',
  'process.roles': 'broker,controller',
  listeners: 'PLAINTEXT://localhost:9092',
  'log.dirs': './moldau-data',
  'group.initial.rebalance.delay.ms': '0',
  'moldau.http.listener': 'localhost:9094'
}

/** Settings that Kafka 4.0 has removed, but that old files still contain. */
const RETIRED =
  /^(zookeeper\.|password\.encoder\.|inter\.broker\.protocol\.version$|log\.message\.(format\.version|downconversion\.enable|timestamp\.difference\.max\.ms)$|control\.plane\.listener\.name$|broker\.id\.generation\.enable$|reserved\.broker\.max\.id$|offsets\.commit\.required\.acks$|auto\.include\.jmx\.reporter$|group\.coordinator\.new\.enable$|delegation\.token\.master\.key$|leader\.imbalance\.per\.broker\.percentage$|confluent\.support\.)/

export interface Gathered {
  readonly values: ReadonlyMap<string, Given>
  readonly warnings: readonly string[]
  readonly unused: readonly Unused[]
}

interface Gathering {
  readonly values: Map<string, Given>
  readonly warnings: string[]
  readonly unused: Unused[]
}

export function gather(sources: Sources): Gathered {
  const {
    file,
    env = {},
    set = [],
    setOrigin = '--set',
    overrides = [],
    overridesOrigin = '--override',
    derived = []
  } = sources
  const found: Gathering = { values: new Map(), warnings: [], unused: [] }
  const { values, warnings } = found
  if (file !== undefined) fromFile(file, sources.isFileFound === true, found)
  fromEnvironment(env, new Set(sources.isFileFirst ? values.keys() : []), found)
  for (const assignment of overrides) take(...assigned(assignment, overridesOrigin), found)
  for (const assignment of set) fromFlag(assignment, setOrigin, values)
  if (file !== undefined && !sources.isFileFound && values.size === 0) {
    const why = 'it has no settings (to start with defaults on localhost, omit the file)'
    throw new MoldauError('ERR_CONFIG', `settings file ${file.path}: ${why}`)
  }
  replacePlaceholders(values, { ...process.env, ...env }, warnings)
  const isBesideFile = file !== undefined && !sources.isFileFound
  for (const key of isBesideFile ? keysBesideFile(values) : Object.keys(WITHOUT_FILE)) {
    if (values.has(key)) continue
    const text = isBesideFile && key === 'log.dirs' ? defaultDirectoryOf(file) : (WITHOUT_FILE[key] as string)
    values.set(key, { text, origin: BUILT_IN, isBesideFile })
  }
  for (const [key, given] of derived) values.set(key, given)
  warnings.push(...ignoredOnes(values))
  return found
}

/** The default data directory lies beside the file, so that a start from any working directory finds it. */
function defaultDirectoryOf(file: SettingsFile): string {
  const usual = WITHOUT_FILE['log.dirs'] as string
  const folder = path.dirname(file.path)
  // A pipe, such as /dev/stdin, has no folder of its own.
  if (path.relative('.', folder) === '' || /^\/(dev(\/fd)?|proc\/.*)$/.test(folder)) return usual
  if (!folder.includes(',')) return path.join(folder, usual)
  throw new MoldauError(
    'ERR_CONFIG',
    `settings file ${file.path}: set log.dirs; the default cannot be in a folder with a comma`
  )
}

/** The keys of WITHOUT_FILE that apply beside a file with these values. */
function keysBesideFile(values: ReadonlyMap<string, Given>): string[] {
  const keys = ['group.initial.rebalance.delay.ms']
  // Other nodes can join through a controller listener, and one of them may use the HTTP port on this machine.
  if (!values.has('controller.listener.names')) keys.push('moldau.http.listener')
  if (!values.has('log.dir')) keys.push('log.dirs')
  // An address for other machines asks for them to get in.
  const advertised = readList(values.get('advertised.listeners')?.text ?? '')
  if (advertised.every(each => /:\/\/(localhost|127\.0\.0\.1|\[::1\]):/i.test(each))) keys.push('listeners')
  return keys
}

function replacePlaceholders(values: Map<string, Given>, env: NonNullable<Sources['env']>, warnings: string[]): void {
  const texts = withProvidedValues(new Map([...values].map(([key, { text }]) => [key, text])), env)
  const providers = [...texts].filter(([key]) => key.startsWith('config.providers'))
  for (const [key, { text: written, origin }] of values) {
    const text = texts.get(key) as string
    const readAgain = (): string => withProvidedValues(new Map(providers).set(key, written), env).get(key) as string
    if (text !== written) values.set(key, { text, origin, readAgain })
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
export function shownKey(key: string): string {
  return /^[\w+/]{24,}$|["']/.test(key) ? '[hidden]' : key
}

/** Other nodes must reach a node of a cluster, and may share its machine and its ports. */
export function withoutSingleNodeDefaults(values: ReadonlyMap<string, Given>): ReadonlyMap<string, Given> {
  return new Map([...values].filter(([key, { isBesideFile }]) => !isBesideFile || key === 'log.dirs'))
}

/** Throws if the file contains no known setting. The file is then probably damaged, or is not a settings file. If the
 *  file were accepted, the broker would start with the defaults, in another directory. */
function fromFile(file: SettingsFile, isFound: boolean, found: Gathering): void {
  const { values, warnings } = found
  const properties = readProperties(file.text, file.path)
  const [first] = properties
  // A mounted file may have only the settings of a plug-in.
  const isPlausible = (key: string): boolean =>
    underlyingKey(key) !== null || (isFound && /^[a-z\d]+\.[a-z\d.]+$/.test(key))
  if (first !== undefined && !properties.some(({ key }) => isPlausible(key))) {
    const where = `${file.path}:${first.line}`
    const what = `the first is '${shownKey(first.key).slice(0, 60)}'`
    throw new MoldauError('ERR_CONFIG', `${where}: this file contains no known setting; ${what}`)
  }
  for (const { key, value, line } of properties) {
    const origin = `${file.path}:${line}`
    const earlier = values.get(key)
    if (earlier !== undefined)
      warnings.push(`${origin}: ${key} is set twice; this value is used, not the one from ${earlier.origin}`)
    const pitfall = pitfallIn(key, value)
    if (pitfall !== null) warnings.push(`${origin}: ${key}: ${pitfall}`)
    take(key, { text: value, origin }, found)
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

/** The variables do not change the settings in `fixed`. */
function fromEnvironment(env: NonNullable<Sources['env']>, fixed: ReadonlySet<string>, found: Gathering): void {
  const { values, warnings, unused } = found
  for (const { name, key, text } of settingVariables(env)) {
    const given = { text, origin: name }
    const earlier = values.get(key)
    if (earlier !== undefined && earlier.text !== text && (fixed.has(key) || Object.hasOwn(env, earlier.origin))) {
      const [used, other] = fixed.has(key) ? [earlier, given] : [given, earlier]
      if (fixed.has(key)) warnings.push(`${other.origin}: without effect, because ${used.origin} sets ${key}`)
      unused.push({ ...other, key, replacedBy: used.origin })
    }
    if (!fixed.has(key)) take(key, given, found)
  }
  for (const { name, key, text } of jvmProperties(env)) unused.push({ key, text, origin: name })
  const jaas = jaasFileVariable(env)
  if (jaas !== null && !values.has(jaas.key)) values.set(jaas.key, { text: jaas.text, origin: jaas.name })
  const cluster = clusterIdVariable(env)
  if (cluster === null || values.has(cluster.key)) return
  // An invalid id is not an error, because the variable may belong to another program.
  const refusal = settingRefusal('broker', cluster.key, cluster.text)
  if (refusal === null) values.set(cluster.key, { text: cluster.text, origin: cluster.name })
  else warnings.push(`${cluster.name}: ignored as the id of the cluster; ${refusal}`)
}

function assigned(assignment: string, origin: string): [key: string, given: Given] {
  const at = assignment.indexOf('=')
  if (at < 1) throw new MoldauError('ERR_CONFIG', `${origin} ${assignment}: must be key=value`)
  return [assignment.slice(0, at).trim(), { text: assignment.slice(at + 1), origin }]
}

function fromFlag(assignment: string, origin: string, values: Map<string, Given>): void {
  const [key, given] = assigned(assignment, origin)
  if (underlyingKey(key) === null) throw new MoldauError('ERR_CONFIG', `${origin}: ${unknownReason(key)}`)
  values.set(key, given)
}

function take(key: string, given: Given, { values, warnings, unused }: Gathering): void {
  if (underlyingKey(key) !== null) return void values.set(key, given)
  warnings.push(`${given.origin}: ${unknownReason(key)}`)
  unused.push({ ...given, key })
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
 *  is remote.log.storage.manager.class.name. */
export function underlyingKey(key: string): string | null {
  if (/^config\.providers\.[^.]+\.class$/.test(key)) return 'config.providers'
  return keyOfListener(key) ?? (/^(rsm|rlmm)\.config\./.test(key) ? 'remote.log.storage.manager.class.name' : null)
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
