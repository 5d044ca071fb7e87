// Validates setting changes before the changes reach the controller (ConfigAdminManager.scala). Repeated settings,
// invalid resource names, and settings that cannot change while the broker runs are refused. Changes of log levels are
// made here and are not stored (KIP-412).
import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ConfigOperation } from '../../../replication/controller/configs/configs.ts'
import { isTiered } from '../../../replication/controller/object-store/tiering-checks.ts'
import { encryptionRefusal } from '../../config/consistency.ts'
import { cordonRefusal } from '../../config/directories.ts'
import { settingOf, settingRefusal } from '../../config/settings/table.ts'
import { dynamicRefusal, keyOfListener } from '../../config/sources/sources.ts'
import { isStoreSetting } from '../../features/tiering/access/store-settings.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { type LogLevel, setLogLevel } from '../../runtime/logger.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'nodeId' | 'logger' | 'config' | 'security' | 'metadata' | 'tiering'>

export interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export interface Change {
  readonly name: string
  readonly configOperation: number
  readonly value: string | null
}

interface Mode {
  readonly validateOnly: boolean
  /** True for AlterConfigs, which removes all settings that the request does not contain. */
  readonly isLegacy: boolean
}

export interface ChangedResource {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly Change[]
}

/** Returns the result for a change that this broker makes or refuses, or null for a change that the controller
 *  decides. */
export function settledHere(
  resource: ChangedResource,
  { validateOnly, isLegacy }: Mode,
  { listener }: Pick<RequestContext, 'listener'>,
  services: Needs
): Outcome | null | Promise<Outcome | null> {
  const { resourceType, resourceName, configs } = resource
  const names = new Set<string>()
  const twice = configs.find(({ name }) => names.size === names.add(name).size)?.name
  if (twice !== undefined) return invalid(`${twice} is repeated`)
  const empty = configs.find(each => each.value === null && each.configOperation !== ConfigOperation.DELETE)
  if (empty !== undefined) return invalid(`${empty.name} needs a value`)
  switch (resourceType) {
    case ResourceType.BROKER_LOGGER:
      return isLegacy
        ? invalid('log levels can only be changed with IncrementalAlterConfigs')
        : changeLevels(resource, validateOnly, services)
    case ResourceType.BROKER:
      return (
        brokerRefusal(resource, listener === 'broker' ? services.nodeId : null) ??
        directoriesRefusal(resource, services) ??
        inTurn(listener === 'broker' ? storeRefusal(resource, isLegacy, services) : null, () =>
          securityRefusal(resource, { validateOnly, isLegacy }, services)
        )
      )
    case ResourceType.CLIENT_METRICS:
      return clientMetricsRefusal(resource)
    case ResourceType.TOPIC:
    case ResourceType.GROUP:
      if (resourceName === '') return invalid('a default for all resources of this type cannot be set')
      return resourceType === ResourceType.TOPIC && listener === 'broker' ? tieringRefusal(resource, services) : null
    default:
      return invalid(`resource type ${resourceType} has no settings`)
  }
}

/** Kafka returns INVALID_REQUEST for invalid settings of a subscription (ClientMetricsConfigs.java). */
function clientMetricsRefusal({ resourceName, configs }: ChangedResource): Outcome | null {
  if (resourceName === '') return invalid('a client metrics subscription needs a name')
  for (const { name, configOperation, value } of configs) {
    const refusal = configOperation === ConfigOperation.SET ? settingRefusal('client metrics', name, value ?? '') : null
    if (refusal !== null) return invalid(refusal)
  }
  return null
}

/** `resourceName` is this broker's id, or empty for the defaults of all brokers. On the controller, `nodeId` is null,
 *  and any id is accepted. */
function brokerRefusal({ resourceName, configs }: ChangedResource, nodeId: number | null): Outcome | null {
  if (nodeId === null && !/^\d*$/.test(resourceName)) return invalid(`'${resourceName}' is not a broker id`)
  if (nodeId !== null && resourceName !== '' && resourceName !== String(nodeId)) {
    return invalid(`this is broker ${nodeId}; only broker '${resourceName}' can change its own settings`)
  }
  for (const { name, configOperation, value } of configs) {
    if (configOperation === ConfigOperation.DELETE) continue
    // With eligible leader replicas, all brokers must use the same value (KIP-966).
    if (name === 'min.insync.replicas' && resourceName !== '') {
      return outcome(ErrorCode.INVALID_CONFIG, `${name} must be set for all brokers, not for a single broker`)
    }
    const refusal =
      unchangeable(name, resourceName !== '') ??
      (configOperation === ConfigOperation.SET ? dynamicRefusal(name, value ?? '') : null)
    if (refusal !== null) return invalid(refusal)
  }
  return null
}

/**
 * Validates a change of cordoned.log.dirs. This is done here and not on the controller, because only this broker knows
 * its log.dirs.
 */
function directoriesRefusal({ resourceName, configs }: ChangedResource, { nodeId, config }: Needs): Outcome | null {
  const change = configs.find(each => each.name === 'cordoned.log.dirs')
  const adds = change?.configOperation === ConfigOperation.SET || change?.configOperation === ConfigOperation.APPEND
  if (!adds || resourceName !== String(nodeId)) return null
  const refusal = cordonRefusal(config.withOverrides(new Map([[change.name, change.value ?? '']])))
  return refusal === null ? null : invalid(refusal)
}

/**
 * Validates a change by loading the certificates and SASL settings that this broker would have after the change. The
 * controller cannot do this, because only this broker has the files.
 */
function securityRefusal(
  { resourceName, configs }: ChangedResource,
  { validateOnly, isLegacy }: Mode,
  { nodeId, config, security }: Needs
): Promise<Outcome | null> | null {
  const touched = [...configs.map(each => each.name), ...(isLegacy ? config.brokerOverrides.keys() : [])]
  if (resourceName !== String(nodeId) || !touched.some(isSecuritySetting)) return null
  return security.refusalWith(changed(config.brokerOverrides, configs, isLegacy)).then(async refusal => {
    if (refusal !== null) return invalid(refusal)
    // As in Kafka, setting the location of a key store or trust store to its current value reloads the file.
    if (!validateOnly) await security.refresh()
    return null
  })
}

/** Tries the store that this broker would have after the change. */
function storeRefusal(
  { resourceName, configs }: ChangedResource,
  isLegacy: boolean,
  { config, tiering }: Needs
): Promise<Outcome | null> | null {
  const { brokerOverrides, clusterDefaults } = config
  const before = resourceName === '' ? clusterDefaults : brokerOverrides
  if (![...configs.map(each => each.name), ...(isLegacy ? before.keys() : [])].some(isStoreSetting)) return null
  const after = changed(before, configs, isLegacy)
  const copy = resourceName === '' ? config.withOverrides(brokerOverrides, after) : config.withOverrides(after)
  const conflict = encryptionRefusal(copy)
  if (conflict !== null) return Promise.resolve(invalidConfig(conflict))
  return tiering.access.settingsRefusal(copy).then(invalidConfig)
}

function tieringRefusal({ resourceName, configs }: ChangedResource, services: Needs): Promise<Outcome | null> | null {
  if (!isTiered(changed(new Map(), configs, true))) return null
  if (isTiered(services.metadata.image.configs(ResourceType.TOPIC, resourceName))) return null
  return services.tiering.access.tieringRefusal()?.then(invalidConfig) ?? null
}

function invalidConfig(refusal: string | null): Outcome | null {
  return refusal === null ? null : outcome(ErrorCode.INVALID_CONFIG, refusal)
}

function inTurn(
  first: Promise<Outcome | null> | null,
  second: () => Promise<Outcome | null> | null
): Promise<Outcome | null> | null {
  return first === null ? second() : first.then(refusal => refusal ?? second())
}

function changed(
  before: ReadonlyMap<string, string>,
  configs: readonly Change[],
  isLegacy: boolean
): Map<string, string> {
  const after = new Map(isLegacy ? [] : before)
  for (const { name, configOperation, value } of configs) {
    if (configOperation === ConfigOperation.DELETE) after.delete(name)
    else if (configOperation === ConfigOperation.SET) after.set(name, value ?? '')
  }
  return after
}

function isSecuritySetting(name: string): boolean {
  return /^(ssl|sasl)\./.test(keyOfListener(name) ?? '')
}

/** Returns why a broker setting cannot be changed while the broker runs, or null if the change is allowed. Some
 *  settings can be changed only per broker, not cluster-wide. */
function unchangeable(name: string, perBroker: boolean): string | null {
  const update =
    settingOf('broker', isSecuritySetting(name) ? (keyOfListener(name) as string) : name)?.update ??
    settingOf('broker quota', name)?.update
  if (update === 'read-only') return `${name} is read when the broker starts; it cannot be changed while it runs`
  if (update === 'per-broker' && !perBroker) return `${name} can only be set for single brokers, not cluster-wide`
  return null
}

const LEVELS: readonly string[] = ['trace', 'debug', 'info', 'warn', 'error', 'fatal']

function changeLevels({ resourceName, configs }: ChangedResource, validateOnly: boolean, services: Needs): Outcome {
  const { nodeId, logger } = services
  if (resourceName !== String(nodeId))
    return invalid(`this is broker ${nodeId}; only broker '${resourceName}' can change its own log levels`)
  for (const { name, configOperation, value } of configs) {
    if (name !== 'root') return outcome(ErrorCode.INVALID_CONFIG, `there is no logger ${name}; only root exists`)
    if (configOperation !== ConfigOperation.SET) return invalid('the level of root can be changed, but not removed')
    if (!LEVELS.includes((value ?? '').toLowerCase())) {
      return outcome(ErrorCode.INVALID_CONFIG, `${name}=${value}: expected one of ${LEVELS.join(', ').toUpperCase()}`)
    }
  }
  const level = configs[0]?.value?.toLowerCase()
  if (level !== undefined && !validateOnly) setLogLevel(logger, level as LogLevel)
  return outcome(ErrorCode.NONE, null)
}

function invalid(errorMessage: string): Outcome {
  return outcome(ErrorCode.INVALID_REQUEST, errorMessage)
}

function outcome(errorCode: number, errorMessage: string | null): Outcome {
  return { errorCode, errorMessage }
}
