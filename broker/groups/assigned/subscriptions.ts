// The subscriptions of a group's members. Members with the same subscription share one object, so the work for a group
// grows with the number of different subscriptions, and not with members multiplied by topics.
import type { Topics } from './context.ts'
import type { TopicPartitions } from './group.ts'
import type { Watcher } from './table.ts'

export interface Subscription {
  readonly key: string
  readonly names: ReadonlySet<string>
  /** Empty if the subscription has no regular expression. */
  readonly regex: string
  members: number
}

interface Subscriber {
  readonly subscribedTopicNames: readonly string[]
  readonly subscribedTopicRegex?: string | null
}

export class Subscriptions {
  readonly #byKey = new Map<string, Subscription>()
  readonly #byMember = new Map<string, Subscription>()
  readonly #onChange: () => void

  /** `onChange` is called when a subscription gets its first member or loses its last member. */
  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  get all(): Iterable<Subscription> {
    return this.#byKey.values()
  }

  of(memberId: string): Subscription | undefined {
    return this.#byMember.get(memberId)
  }

  readonly watch: Watcher<Subscriber> = (memberId, _before, after) => {
    const old = this.#byMember.get(memberId)
    if (after) this.#byMember.set(memberId, this.#add(after))
    else this.#byMember.delete(memberId)
    if (!old || --old.members > 0) return
    this.#byKey.delete(old.key)
    this.#onChange()
  }

  #add({ subscribedTopicNames: names, subscribedTopicRegex }: Subscriber): Subscription {
    const regex = subscribedTopicRegex ?? ''
    const key = JSON.stringify([regex, names])
    const subscription = this.#byKey.get(key) ?? { key, names: new Set(names), regex, members: 0 }
    if (subscription.members++ === 0) {
      this.#byKey.set(key, subscription)
      this.#onChange()
    }
    return subscription
  }
}

/** Returns the topic names of a subscription in the form in which they are stored. */
export function sortedNames(names: Iterable<string>): string[] {
  return [...new Set(names)].sort()
}

/** Adds the topic name to each entry, and leaves out the entries of deleted topics. */
export function withNames(
  entries: readonly TopicPartitions[],
  topics: Topics
): (TopicPartitions & { topicName: string })[] {
  return entries.flatMap(({ topicId, partitions }) => {
    const topic = topics.byId.get(topicId)
    return topic ? [{ topicId, topicName: topic.name, partitions }] : []
  })
}
