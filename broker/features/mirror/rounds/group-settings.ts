// Follows the settings of the source's groups, such as a queue's isolation level and its topic for dead letters.
import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../../../protocol/errors.ts'
import { listConfigResources } from '../../../../protocol/messages/list-config-resources.ts'
import { copiedGroupSettings } from '../../../../replication/metadata/mirror-state.ts'
import { settingRefusal } from '../../../config/settings/table.ts'
import type { MirrorContext } from '../context.ts'
import { matcherOfList } from '../patterns.ts'
import { unlessUnsupported } from '../source/settings.ts'
import type { Source } from '../source/source.ts'
import { change } from '../steps.ts'
import type { KnownSettings } from './known-settings.ts'
import { groupsAt } from './source-groups.ts'

const WITH_GROUPS = 1

/** Returns notes. */
export async function followGroupSettings(context: MirrorContext, known: KnownSettings): Promise<string[]> {
  const { parts, mirror } = context
  const source = await context.source()
  const copied = copiedGroupSettings(parts.metadata.image, mirror.name)
  const notes: string[] = []
  for (const [groupId, described] of await known.of(source, await groupsWithSettings(context))) {
    const note = (why: string) => notes.push(`group ${groupId} lacks settings of the source: ${why}`)
    if (typeof described === 'number') {
      const isDenied = described === ErrorCode.GROUP_AUTHORIZATION_FAILED
      note(isDenied ? "the source's user needs DescribeConfigs on the group" : errorName(described))
      continue
    }
    const settings: Record<string, string> = {}
    for (const { name, value, isOwn } of described.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      if (!isOwn || value === null) continue
      const refusal = settingRefusal('group', name, value)
      if (refusal === null) settings[name] = value
      else note(refusal)
    }
    if (JSON.stringify(settings) === JSON.stringify(copied.get(groupId) ?? {})) continue
    for (const refusal of await change(parts, mirror, { kind: 'group-settings', groupId, settings })) note(refusal)
  }
  return notes
}

/** The chosen groups that may have settings at the source, or have had some. */
export async function groupsWithSettings(context: MirrorContext): Promise<string[]> {
  const { parts, mirror } = context
  if (mirror.settings.groups.trim() === '') return []
  const earlier = copiedGroupSettings(parts.metadata.image, mirror.name).keys()
  return [...new Set([...earlier, ...(await candidatesAt(await context.source()))])].filter(
    matcherOfList(mirror.settings.groups)
  )
}

/** Only the first way finds a group that has never run, but it needs Kafka 4.1, and DescribeConfigs on the cluster. */
async function candidatesAt(source: Source): Promise<string[]> {
  if (
    !source.hidesConfigResources &&
    (await source.versionOf(listConfigResources, WITH_GROUPS).catch(unlessUnsupported)) === WITH_GROUPS
  ) {
    const { errorCode, configResources } = await source.any(listConfigResources, WITH_GROUPS, {
      resourceTypes: [ResourceType.GROUP]
    })
    if (errorCode === ErrorCode.NONE) return configResources.map(each => each.resourceName)
    source.hidesConfigResources = errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  }
  const lists = await Promise.all(Array.from(source.brokers.values(), address => groupsAt(source.linkTo(address))))
  return lists
    .flat()
    .filter(each => !each.isClassic)
    .map(each => each.groupId)
}
