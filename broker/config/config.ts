// The settings of one broker. Some are given at the start (file, environment, flags), others are changed later by admin
// requests. If a setting has several values, the first of the following is used, as in Kafka
// (DynamicBrokerConfig.scala): the dynamic value of this broker, the dynamic default of the cluster, the static value,
// the default. A change applies at once, and then the callbacks of `onChange` are called.

import { MoldauError } from '../../protocol/failure.ts'
import type { LogConfig } from '../../storage/log/segments/config.ts'
import type { Address } from '../net/network.ts'
import { checkTogether } from './consistency.ts'
import { directoriesOf } from './directories.ts'
import { type AdvertisedListener, type Endpoints, endpointsOf, type Listener } from './endpoints.ts'
import { groupRefusal } from './group-bounds.ts'
import { logConfigOf, topicRefusal } from './log-settings.ts'
import {
  type MemoryFacts,
  memoryFacts,
  memoryWarnings,
  type ProcessMemory,
  processMemory,
  withDefaultsFor
} from './process-memory.ts'
import { differsByListener, namesFor } from './settings/of-listener.ts'
import { canonicalText, parseSetting } from './settings/setting.ts'
import { type BrokerKey, brokerSettings, settingOf, type ValueOf } from './settings/table.ts'
import {
  BUILT_IN,
  type Gathered,
  type Given,
  gather,
  keyOfListener,
  type Sources,
  underlyingKey,
  unknownReason,
  withOrigin,
  withoutSingleNodeDefaults
} from './sources/sources.ts'
import { refuseUnhonoured } from './unhonoured.ts'
import { bootstrapServersOf, checkVoters, namesOtherNodes, type VoterAddress, votersOf } from './voters.ts'

export type { AdvertisedListener, Listener } from './endpoints.ts'
export type { BrokerKey, ValueOf } from './settings/table.ts'
export type { VoterAddress } from './voters.ts'

/** The possible sources of a value. An earlier one takes precedence over a later one. */
export type Origin = 'dynamic broker' | 'dynamic default' | 'static' | 'default'

export interface Source {
  readonly origin: Origin
  readonly key: string
  readonly text: string
}

export interface LoadedConfig {
  readonly config: BrokerConfig
  readonly warnings: string[]
}

/**
 * Reads the settings from all sources and validates them. Checks that need disk access are not made here. Throws
 * ERR_CONFIG.
 */
export function loadConfig(sources: Sources = {}, facts: MemoryFacts = memoryFacts()): LoadedConfig {
  const { values: given, warnings, unused }: Gathered = gather(sources)
  const found = processMemory(facts, given.get('moldau.brokers')?.text.trim() ?? '1')
  const heapBytes = Number(given.get('moldau.heap.bytes')?.text)
  const memory = heapBytes > 0 ? { ...found, heapBytes } : found
  const values = withDefaultsFor(memory, given)
  const alone = new BrokerConfig(values, memory)
  const config = alone.hasOtherNodes ? new BrokerConfig(withoutSingleNodeDefaults(values), memory) : alone
  refuseUnhonoured(config, given, unused)
  const prefixes = config.listeners.concat(config.outgoingListener ?? []).map(({ name }) => namesFor(name, '')[0]!)
  const strays = config.prefixedKeys.filter(key => /[A-Z]/.test(key) || !prefixes.some(each => key.startsWith(each)))
  const why = `the name must be in lower case and begin with ${prefixes.join(' or ')}`
  const ofStrays = strays.map(key => `without effect: ${key} (${why})`)
  return { config, warnings: [...warnings, ...ofStrays, ...memoryWarnings(memory)] }
}

interface Unknown {
  readonly ofBroker: ReadonlyMap<string, string>
  readonly ofCluster: ReadonlyMap<string, string>
}

export type ChangeListener = (changed: ReadonlySet<string>) => void

const KEYS = Object.keys(brokerSettings) as BrokerKey[]
const STORE = 'moldau.remote.store'
const TIERING = 'remote.log.storage.system.enable'
const NO_OVERRIDES: ReadonlyMap<string, string> = new Map()

export class BrokerConfig {
  readonly nodeId: number
  /** The directory of the metadata log. */
  readonly dataDirectory: string
  readonly logDirectories: readonly string[]
  readonly listeners: readonly Listener[]
  readonly advertisedListeners: readonly AdvertisedListener[]
  readonly advertisedControllers: readonly AdvertisedListener[]
  readonly interBrokerListener: string
  /** The listener to which controller.quorum.voters refers: the first of controller.listener.names, or ''. */
  readonly controllerListener: string
  readonly outgoingListener: Endpoints['outgoingListener']
  readonly isBroker: boolean
  readonly isController: boolean
  /** controller.quorum.voters. From kraft.version 1 on, the metadata log names the voters instead. */
  readonly voters: readonly VoterAddress[]
  readonly bootstrapServers: readonly Address[]
  /**
   * Whether the settings name a controller on another node. Even if this is false, other nodes may have joined this
   * node's cluster later.
   */
  readonly hasOtherNodes: boolean
  /** The memory from which the limits on clients are derived (broker/limits). */
  readonly memory: ProcessMemory
  readonly #given: ReadonlyMap<string, Given>
  #ofBroker: ReadonlyMap<string, string> = NO_OVERRIDES
  #ofCluster: ReadonlyMap<string, string> = NO_OVERRIDES
  #throttles: ReadonlyMap<string, string> = NO_OVERRIDES
  #unknown: Unknown = { ofBroker: NO_OVERRIDES, ofCluster: NO_OVERRIDES }
  #texts: ReadonlyMap<string, string | null>
  #values: ReadonlyMap<string, unknown>
  #plainLogConfig: LogConfig | null = null
  readonly #changeListeners = new Set<ChangeListener>()

  constructor(given: ReadonlyMap<string, Given>, memory: ProcessMemory = processMemory(memoryFacts(), '1')) {
    this.memory = memory
    this.#given = withOlderNames(given)
    this.#texts = this.#effectiveTexts()
    this.#values = this.#parsed()
    for (const key of this.prefixedKeys) this.#parse(key, this.#given.get(key)?.text ?? '')
    this.isBroker = this.get('process.roles').includes('broker')
    this.isController = this.get('process.roles').includes('controller')
    const endpoints = this.#endpoints()
    this.outgoingListener = endpoints.outgoingListener
    this.listeners = endpoints.listeners
    this.advertisedListeners = endpoints.advertised
    this.advertisedControllers = endpoints.advertisedControllers
    this.interBrokerListener = endpoints.interBrokerListener
    this.controllerListener = this.get('controller.listener.names')[0]?.toUpperCase() ?? ''
    this.nodeId = this.get('node.id')
    checkTogether(this)
    const directories = directoriesOf(this)
    this.dataDirectory = directories.metadata
    this.logDirectories = directories.logs
    this.voters = votersOf(this.get('controller.quorum.voters'))
    checkVoters(this.voters, this.get('controller.quorum.voters'), this)
    this.bootstrapServers = bootstrapServersOf(this.get('controller.quorum.bootstrap.servers'))
    this.hasOtherNodes = namesOtherNodes(this.voters, this.bootstrapServers, this)
  }

  get<K extends BrokerKey>(key: K): ValueOf<K> {
    return this.#values.get(key) as ValueOf<K>
  }

  /** The value for one listener, and optionally for one of its SASL mechanisms. */
  ofListener<K extends BrokerKey>(listener: string, key: K, mechanism?: string): ValueOf<K> {
    const [source] = namesFor(listener, key, mechanism).flatMap(name => this.sourcesOf(name))
    return (
      source === undefined ? null : parseSetting<unknown>(source.key, brokerSettings[key], source.text)
    ) as ValueOf<K>
  }

  /** All settings that can differ between listeners, with the values for this listener and without prefixes. */
  propertiesOf(listener: string, mechanism?: string): Map<string, string> {
    const values = KEYS.filter(differsByListener).map(key => [key, this.ofListener(listener, key, mechanism)] as const)
    return new Map(values.filter(([, value]) => value !== null).map(([key, value]) => [key, String(value)]))
  }

  /**
   * A copy of this configuration in which the arguments replace the dynamic settings. It is used to validate a change
   * before the change is made.
   */
  withOverrides(brokerOverrides: ReadonlyMap<string, string>, clusterDefaults = this.#ofCluster): BrokerConfig {
    const copy = new BrokerConfig(this.#given, this.memory)
    copy.applyDynamic(brokerOverrides, clusterDefaults)
    return copy
  }

  /** The configured keys that begin with `listener.name.NAME.` and name a setting that can differ between listeners. */
  get prefixedKeys(): string[] {
    return [...new Set([...this.#given.keys(), ...this.#ofBroker.keys(), ...this.#ofCluster.keys()])].filter(isPrefixed)
  }

  /** The exact text of the current value; null if there is no value. */
  textOf(key: string): string | null {
    return this.#texts.get(key) ?? null
  }

  /** Every source that has a value for the key, highest precedence first. */
  sourcesOf(key: string): Source[] {
    const sources: Source[] = []
    const add = (origin: Origin, text: string | null | undefined) => {
      if (text !== null && text !== undefined) sources.push({ origin, key, text })
    }
    add('dynamic broker', this.#ofBroker.get(key))
    add('dynamic default', this.#ofCluster.get(key))
    add('static', this.#given.get(key)?.text)
    add('default', settingOf('broker', key)?.defaultText)
    return sources
  }

  /** True if a value was given by file, environment, flag or admin request. */
  isGiven(key: string): boolean {
    const given = this.#given.get(key)
    return (given !== undefined && given.origin !== BUILT_IN) || this.#ofBroker.has(key) || this.#ofCluster.has(key)
  }

  /** The source of the static value: `server.properties:12`, `KAFKA_NODE_ID`, `--set`; null if there is no static
   *  value. */
  givenBy(key: string): string | null {
    return this.#given.get(key)?.origin ?? null
  }

  /** Whether a named settings file leaves this setting to moldau's default, where Kafka's default differs. */
  isLeftByFile(key: string): boolean {
    return this.#given.get(key)?.isBesideFile === true
  }

  /** The static value with what its config providers have at this moment; null if it uses none. Throws ERR_CONFIG. */
  readAgain(key: string): string | null {
    return this.#given.get(key)?.readAgain?.() ?? null
  }

  /** Whether the settings forbid tiered topics, even if they name a store. */
  get refusesTiering(): boolean {
    return this.#given.has(TIERING) && !this.get(TIERING)
  }

  /** Whether the settings of the start name a store. */
  get startsWithStore(): boolean {
    return Boolean(this.#given.get(STORE)?.text.trim())
  }

  /** Replication throttles of this broker, which exist only as dynamic settings. */
  get throttles(): ReadonlyMap<string, string> {
    return this.#throttles
  }

  /** Dynamic settings with unknown names, which may belong to a plug-in or a newer version. They are kept, as in
   *  Kafka. */
  get unknown(): Unknown {
    return this.#unknown
  }

  /** Keys and texts of the cluster-wide dynamic defaults. */
  get clusterDefaults(): ReadonlyMap<string, string> {
    return this.#ofCluster
  }

  /** Dynamic settings of this broker only. */
  get brokerOverrides(): ReadonlyMap<string, string> {
    return this.#ofBroker
  }

  /** The settings of a log. `overrides` are the settings of the log's topic, and must already be validated. */
  logConfig(overrides: ReadonlyMap<string, string> = NO_OVERRIDES): LogConfig {
    if (overrides.size > 0) return logConfigOf(overrides, key => this.textOf(key))
    this.#plainLogConfig ??= logConfigOf(NO_OVERRIDES, key => this.textOf(key))
    return this.#plainLogConfig
  }

  /** Validates the settings of a topic. Returns a one-line error message, or null if they are valid. */
  topicRefusal(overrides: ReadonlyMap<string, string>): string | null {
    return topicRefusal(overrides, key => this.textOf(key))
  }

  /** Validates the settings of a group. Returns a one-line error message, or null if they are valid. */
  groupRefusal(overrides: ReadonlyMap<string, string>): string | null {
    return groupRefusal(overrides, key => this.textOf(key))
  }

  /** Undefined for the default, which Apache Kafka does not share. */
  get givenDeliveryLimitMax(): number | undefined {
    const key = 'group.share.max.delivery.count.limit'
    return this.isGiven(key) ? this.get(key) : undefined
  }

  /** Applies the dynamic settings from the metadata log. Ignores values that are not valid for this broker. Returns one
   *  line for each ignored value and for each unknown setting. */
  applyDynamic(brokerOverrides: ReadonlyMap<string, string>, clusterDefaults: ReadonlyMap<string, string>): string[] {
    const refusals: string[] = []
    this.#ofBroker = usable(brokerOverrides, refusals)
    this.#ofCluster = usable(clusterDefaults, refusals)
    this.#unknown = { ofBroker: unknownIn(brokerOverrides), ofCluster: unknownIn(clusterDefaults) }
    for (const key of new Set([...this.#unknown.ofBroker.keys(), ...this.#unknown.ofCluster.keys()])) {
      const why = underlyingKey(key) === null ? unknownReason(key) : `${key}: one value applies to all listeners`
      refusals.push(`${why}; the setting is kept, without effect`)
    }
    this.#throttles = new Map(
      [...this.#ofCluster, ...this.#ofBroker].filter(([key]) => settingOf('broker quota', key) !== undefined)
    )
    const before = this.#texts
    this.#texts = this.#effectiveTexts()
    this.#values = this.#parsed()
    this.#plainLogConfig = null
    const keys = [...before.keys(), ...this.#texts.keys()]
    const changed = new Set(keys.filter(key => this.#texts.get(key) !== before.get(key)))
    if (changed.size > 0) for (const listener of this.#changeListeners) listener(changed)
    return refusals
  }

  /** Calls `listener` with the changed keys after each change. Returns a function to unsubscribe. */
  onChange(listener: ChangeListener): () => void {
    this.#changeListeners.add(listener)
    return () => {
      this.#changeListeners.delete(listener)
    }
  }

  #effectiveTexts(): ReadonlyMap<string, string | null> {
    const texts = new Map(
      [...KEYS, ...this.prefixedKeys].map(key => {
        const setting = brokerSettings[keyOfListener(key) as BrokerKey]
        const text =
          this.#ofBroker.get(key) ?? this.#ofCluster.get(key) ?? this.#given.get(key)?.text ?? setting.defaultText
        return [key, text === null ? null : canonicalText(setting, text)]
      })
    )
    if (texts.get(STORE) && !this.#given.has(TIERING)) texts.set(TIERING, 'true')
    return texts
  }

  #parsed(): ReadonlyMap<string, unknown> {
    return new Map(
      KEYS.map(key => {
        const text = this.#texts.get(key) ?? null
        return [key, text === null ? null : this.#parse(key, text)]
      })
    )
  }

  #parse(key: string, text: string): unknown {
    try {
      return parseSetting<unknown>(key, brokerSettings[keyOfListener(key) as BrokerKey], text)
    } catch (error) {
      const origin = this.#given.get(key)?.origin
      if (!(error instanceof MoldauError) || origin === undefined || origin === '--set') throw error
      throw new MoldauError('ERR_CONFIG', withOrigin(origin, error.message))
    }
  }

  #endpoints(): Endpoints {
    return endpointsOf({
      isBroker: this.isBroker,
      isController: this.isController,
      listeners: this.get('listeners'),
      advertised: this.get('advertised.listeners'),
      protocolMap: this.get('listener.security.protocol.map'),
      protocolMapGiven: this.#given.has('listener.security.protocol.map'),
      controllerNames: this.get('controller.listener.names'),
      interBrokerName: this.get('inter.broker.listener.name'),
      interBrokerProtocol: this.get('security.inter.broker.protocol')
    })
  }
}

/** broker.id is the older name of node.id. If both are given, they must agree. */
function withOlderNames(given: ReadonlyMap<string, Given>): ReadonlyMap<string, Given> {
  const older = given.get('broker.id')
  const newer = given.get('node.id')
  if (older === undefined || older.text.trim() === '-1')
    return newer === undefined ? given : new Map(given).set('broker.id', newer)
  if (newer === undefined || newer.origin === BUILT_IN) return new Map(given).set('node.id', older)
  if (newer.text.trim() === older.text.trim()) return given
  throw new MoldauError(
    'ERR_CONFIG',
    `broker.id=${older.text} (${older.origin}) and node.id=${newer.text} (${newer.origin}) differ`
  )
}

function isPrefixed(key: string): boolean {
  const general = keyOfListener(key)
  return general !== null && general !== key && differsByListener(general)
}

/** Dynamic settings whose names this broker does not know. */
function unknownIn(overrides: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const isKnown = (key: string) => settingOf('broker', key) ?? settingOf('broker quota', key)
  return new Map([...overrides].filter(([key]) => isKnown(key) === undefined && !isPrefixed(key)))
}

/** Returns one line for each of these dynamic settings that a broker ignores because it is read-only or invalid. */
export function dynamicRefusals(overrides: ReadonlyMap<string, string>): string[] {
  const refusals: string[] = []
  usable(overrides, refusals)
  return refusals
}

function usable(overrides: ReadonlyMap<string, string>, refusals: string[]): ReadonlyMap<string, string> {
  const kept = new Map<string, string>()
  for (const [key, text] of overrides) {
    const setting =
      settingOf('broker', isPrefixed(key) ? (keyOfListener(key) as string) : key) ?? settingOf('broker quota', key)
    if (setting === undefined) continue
    if (setting.update === 'read-only') {
      // The controller stores some of moldau's own read-only settings, such as the cluster id.
      if (!key.startsWith('moldau.')) refusals.push(`${key}: the dynamic value is ignored; set it in the settings file`)
      continue
    }
    try {
      parseSetting(key, setting, text)
      kept.set(key, text)
    } catch (error) {
      if (!(error instanceof MoldauError)) throw error
      refusals.push(error.message)
    }
  }
  return kept
}
