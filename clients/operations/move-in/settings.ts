// Compares the settings of Kafka's brokers and topics with what moldau accepts. Kafka hides secret values and the
// settings of separate controllers, and no request reads a file; `moldau check-data` sees those on each node.

import { type BrokerConfig, dynamicRefusals, loadConfig } from '../../../broker/config/config.ts'
import { checkBuiltIn } from '../../../broker/config/security-properties.ts'
import { selectsReplicas } from '../../../broker/config/settings/replication.ts'
import { STANDARD_AUTHORIZER } from '../../../broker/config/settings/security.ts'
import { type BrokerKey, settingOf } from '../../../broker/config/settings/table.ts'
import {
  dynamicRefusal,
  keyOfListener,
  REPORTED,
  shownKey,
  underlyingKey
} from '../../../broker/config/sources/sources.ts'
import { STORE_TYPES } from '../../../broker/security/certificates/stores.ts'
import { MECHANISMS } from '../../../broker/security/sasl/mechanism.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { listed } from '../../../protocol/listing.ts'
import { type Cluster, type Node, nodesText, type Remark } from './cluster.ts'

const PROTECTING_CLASSES: readonly string[] = [
  'principal.builder.class',
  'sasl.login.callback.handler.class',
  'sasl.oauthbearer.jwt.validator.class',
  'sasl.server.callback.handler.class',
  'ssl.engine.factory.class'
]
const NO_PLUG_INS = 'moldau loads no Java classes; let Kafka work without this one first'

/** A remark that several brokers share is made once. */
export function brokerRemarks({ nodes }: Cluster): Remark[] {
  const byText = new Map<string, { readonly remark: Remark; readonly nodes: Node[] }>()
  for (const node of nodes.filter(each => each.settings.length > 0)) {
    for (const remark of remarksOn(node.settings)) {
      const entry = byText.get(remark.text) ?? { remark, nodes: [] }
      byText.set(remark.text, { remark, nodes: [...entry.nodes, node] })
    }
  }
  return [...byText.values()].map(({ remark, nodes: these }) => ({
    ...remark,
    text: `${nodesText(these, 'broker')}: ${remark.text}`
  }))
}

function remarksOn(settings: Node['settings']): Remark[] {
  const found: Remark[] = []
  const accepted: string[] = []
  for (const { name, value, source } of settings) {
    if (value === null || underlyingKey(name) === null) continue
    const remark = remarkOn(name, value)
    if (remark !== null) found.push(remark)
    if (remark === null || remark.isWarning) accepted.push(`${name}=${value}`)
    if (remark === null && source !== "the broker's file")
      found.push(...dynamicRefusals(new Map([[name, value]])).map(text => ({ text, isWarning: true as const })))
  }
  const unknown = settings.filter(each => underlyingKey(each.name) === null).map(each => shownKey(each.name))
  if (unknown.length > 0) found.push({ text: `moldau does not know ${listed(unknown, 8)}`, isWarning: true })
  // The providers have done their work in Kafka, and their files are not here.
  const overrides = accepted.filter(each => !each.startsWith('config.providers'))
  try {
    return [...found, ...mechanismRemarks(loadConfig({ overrides, overridesOrigin: REPORTED }).config)]
  } catch (error) {
    if (!isFailure(error, 'ERR_CONFIG')) throw error
    return [...found, { text: error.message, advice: 'change the setting first' }]
  }
}

function remarkOn(name: string, value: string): Remark | null {
  const key = keyOfListener(name) ?? name
  const text = `${name}=${value}`
  const invalid = dynamicRefusal(name, value)
  if (invalid !== null) return { text: invalid, advice: 'change the setting first' }
  if (value === '' || value === settingOf('broker', key)?.defaultText) return null
  if (isRefusedClass(key, value)) return { text, advice: NO_PLUG_INS }
  if (/^ssl\.(key|trust)store\.type$/.test(key) && !STORE_TYPES.includes(value.toUpperCase()))
    return { text, advice: `convert the key or trust store to one of ${STORE_TYPES.join(', ')}` }
  if (key === 'remote.log.storage.system.enable' && value === 'true')
    return { text, advice: 'do not tier any topic until the migration is finished', isWarning: true }
  const isIgnoredClass = /class(\.name)?$|reporters$/.test(key) && !/^(org\.apache\.)?kafka\.[\w.$]+$/.test(value)
  if (isIgnoredClass || (key === 'replica.selector.class' && !selectsReplicas(value)))
    return { text: `${text} will have no effect, because moldau loads no Java classes`, isWarning: true }
  return null
}

/** The classes without which a broker would be more open than it is. moldau does not start with them. */
function isRefusedClass(key: string, value: string): boolean {
  if (key === 'authorizer.class.name') return value !== STANDARD_AUTHORIZER
  if (/^config\.providers\..*\.class$/.test(key)) return !/\.(File|Directory|EnvVar)ConfigProvider$/.test(value)
  if (/\.policy\.class\.name$/.test(key) || key === 'security.providers') return true
  try {
    if (PROTECTING_CLASSES.includes(key)) checkBuiltIn(new Map([[key, value]]), key as BrokerKey)
    return false
  } catch (error) {
    if (!isFailure(error, 'ERR_CONFIG')) throw error
    return true
  }
}

function mechanismRemarks(config: BrokerConfig): Remark[] {
  return config.listeners
    .filter(each => each.protocol.startsWith('SASL'))
    .flatMap(({ name }) => {
      const others = config.ofListener(name, 'sasl.enabled.mechanisms').filter(each => !MECHANISMS.includes(each))
      const advice = `move its clients to one of ${MECHANISMS.join(', ')} first, and change sasl.enabled.mechanisms`
      return others.length === 0 ? [] : [{ text: `listener ${name} offers ${others.join(', ')}`, advice }]
    })
}

export function topicRemarks({ topics, nodes }: Cluster): Remark[] {
  const { config } = loadConfig()
  const found: Remark[] = []
  const tiered: string[] = []
  const unknown = new Set<string>()
  for (const { name, settings } of topics) {
    const known = new Map([...settings].filter(([key]) => settingOf('topic', key) !== undefined))
    for (const key of settings.keys()) if (!known.has(key)) unknown.add(key)
    const isTiered = known.get('remote.storage.enable')?.toLowerCase() === 'true'
    const refusal = isTiered ? null : config.topicRefusal(known)
    if (isTiered) tiered.push(name)
    if (refusal !== null) found.push({ text: `topic ${name}: ${refusal}`, advice: 'change the setting first' })
  }
  if (tiered.length > 0 && nodes.some(each => each.program === 'kafka')) {
    const text = `moldau cannot read what Kafka's plug-in has stored of tiered topics: ${listed(tiered)}`
    found.push({ text, advice: "turn their tiering off, which deletes that part, or migrate with 'moldau mirror'" })
  }
  if (unknown.size > 0)
    found.push({ text: `moldau does not know the topic settings ${listed([...unknown], 8)}`, isWarning: true })
  return found
}
