// The troubles of groups in a DescribeGroups response, which only moldau's own tools ask for.
import type { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import type { ResponseDraft } from '../../../protocol/schema.ts'
import type { Verdict } from '../../groups/troubles/facts.ts'

type Entry = NonNullable<ResponseDraft<typeof describeGroups>['groups']>[number]

export const NO_TROUBLES: Verdict = { troubles: [], uncommitted: [] }

export function entriesIn({ troubles, uncommitted, ignoredTopics = [] }: Verdict): number {
  const others = uncommitted.length + ignoredTopics.length
  return troubles.reduce((sum, each) => sum + each.partitions.length + each.clients.length, others)
}

/** Removes the topics that the caller may not describe, and the troubles that concern only such topics. A handler's
 *  error stays only if its topic is readable. */
export function withVisibleTopics(
  entry: Entry,
  isVisible: (topic: string) => boolean,
  isReadable: (topic: string) => boolean
): Entry {
  const visible = <T extends { readonly topic?: string | undefined }>(all: readonly T[] = []): T[] =>
    all.filter(({ topic = '' }) => isVisible(topic))
  const verdict = entry.verdict?.map(({ troubles = [], uncommitted, isExcused, ignoredTopics }) => ({
    isExcused,
    ignoredTopics: ignoredTopics?.filter(isVisible),
    uncommitted: visible(uncommitted),
    troubles: troubles.flatMap(trouble => {
      const partitions = visible(trouble.partitions)
      if (partitions.length === 0 && trouble.partitions?.length) return []
      const clients = trouble.clients?.map(({ name, topics }) => ({ name, topics: topics?.filter(isVisible) }))
      const first = trouble.partitions?.[0]?.topic ?? ''
      const error = trouble.error && isReadable(first) ? trouble.error : ''
      return { ...trouble, partitions, clients, error }
    })
  }))
  return verdict ? { ...entry, verdict } : entry
}
