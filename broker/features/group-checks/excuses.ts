// The settings by which an operator says that a group, or some of its topics, may stand still.
import { ResourceType } from '../../../protocol/constants.ts'
import { groupConfigOf } from '../../config/group-config.ts'
import type { GroupParts } from '../../groups/setup.ts'
import type { Verdict } from '../../groups/troubles/facts.ts'

export type Excuses = Required<Pick<Verdict, 'isExcused' | 'ignoredTopics'>>

const NO_EXCUSES: Excuses = { isExcused: false, ignoredTopics: [] }

export function excusesOf(groupId: string, { config, metadata }: Pick<GroupParts, 'config' | 'metadata'>): Excuses {
  const own = metadata.image.configs(ResourceType.GROUP, groupId)
  if (own.size === 0) return NO_EXCUSES
  const settings = groupConfigOf(config, own)
  return {
    isExcused: !settings.get('moldau.alerts.enable'),
    ignoredTopics: settings.get('moldau.alerts.ignored.topics')
  }
}

/** A share group has no verdict, but can be excused too. */
export function withExcuses(verdict: Verdict | undefined, { isExcused, ignoredTopics }: Excuses): Verdict {
  return {
    troubles: isExcused ? [] : (verdict?.troubles ?? []),
    uncommitted: verdict?.uncommitted ?? [],
    isExcused,
    ignoredTopics: [...new Set([...ignoredTopics, ...(verdict?.ignoredTopics ?? [])])]
  }
}
