// The rules for changes of settings and quotas.
import { ResourceType } from '../../../protocol/constants.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { alterConfigs } from '../../../protocol/messages/alter-configs.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { ConfigOperation } from '../../../replication/controller/configs/configs.ts'
import { type ConfigResource, configResourceKey } from '../../../replication/metadata/delta.ts'
import { type GivenSetting, shownName, shownSettings } from '../../audit/secrets.ts'
import type { Scope } from '../../config/settings/table.ts'
import { codeOf, finderOf, type ReadResponse, rule } from './rule.ts'

interface Kind {
  readonly resource: string
  show(settings: readonly GivenSetting[]): object
}

const kind = (resource: string, scope: Scope): Kind => ({ resource, show: all => shownSettings(scope, all) })

const KINDS: Readonly<Record<number, Kind>> = {
  [ResourceType.TOPIC]: kind('topic', 'topic'),
  [ResourceType.BROKER]: kind('broker', 'broker'),
  [ResourceType.GROUP]: kind('group', 'group'),
  [ResourceType.CLIENT_METRICS]: kind('client-metrics', 'client metrics'),
  [ResourceType.BROKER_LOGGER]: {
    resource: 'broker-logger',
    show: all => ({ root: all.find(each => each.name === 'root')?.value })
  }
} satisfies Record<(typeof ResourceType)[keyof typeof ResourceType], Kind>

const DEFAULT = '<default>'

function ofResources<Resource extends ConfigResource>(
  action: string,
  resources: readonly Resource[],
  detailsOf: (resource: Resource, kind: Kind) => object
): ReadResponse<typeof alterConfigs | typeof incrementalAlterConfigs> {
  return response => {
    const find = finderOf(response.responses, each => configResourceKey(each as ConfigResource))
    return resources.flatMap(each => {
      const found = KINDS[each.resourceType]
      if (found === undefined) return []
      const errorCode = codeOf(response, find(configResourceKey(each)))
      const name = each.resourceName || DEFAULT
      return { resource: found.resource, name, action, details: detailsOf(each, found), errorCode }
    })
  }
}

const forAlterConfigs = rule(alterConfigs, ({ resources }) =>
  ofResources('replace-settings', resources, ({ configs }, { show }) => ({ set: show(configs) }))
)

const forIncrementalAlterConfigs = rule(incrementalAlterConfigs, ({ resources }) =>
  ofResources('change-settings', resources, ({ configs }, { show }) => {
    const byOperation = groupedBy(configs, each => each.configOperation)
    const shown = (operation: number) => {
      const settings = byOperation.get(operation)
      return settings && show(settings)
    }
    return {
      set: shown(ConfigOperation.SET),
      append: shown(ConfigOperation.APPEND),
      subtract: shown(ConfigOperation.SUBTRACT),
      remove: byOperation.get(ConfigOperation.DELETE)?.map(each => shownName(each.name))
    }
  })
)

type Entity = readonly { readonly entityType?: string | undefined; readonly entityName?: string | null | undefined }[]

const keyOf = (entity: Entity = []): string =>
  entity
    .map(each => JSON.stringify([each.entityType, each.entityName]))
    .sort()
    .join()

const forQuotas = rule(alterClientQuotas, ({ entries }) => response => {
  const find = finderOf(response.entries, each => keyOf(each.entity))
  return entries.map(({ entity, ops }) => ({
    resource: 'quota',
    name: entity.map(each => `${each.entityType}=${each.entityName ?? DEFAULT}`).join(),
    action: 'change',
    details: {
      set: Object.fromEntries(ops.filter(each => !each.remove).map(each => [each.key, each.value])),
      remove: ops.filter(each => each.remove).map(each => each.key)
    },
    errorCode: codeOf(response, find(keyOf(entity)))
  }))
})

export const FOR_SETTINGS = [forAlterConfigs, forIncrementalAlterConfigs, forQuotas]
