// Decides whether a replica's log is opened, replaced, quarantined or deleted. replica-lifecycle.ts collects the facts and
// performs the actions. Only a log whose topic id was checked is deleted when its replica moves away, and a log is
// replaced only when other replicas have all its records (storage/README.md, rule 4).

export interface ReplicaFacts {
  /** Where the metadata puts the partition's replicas. It is `unknown` if the topic has no such partition. */
  readonly assignment: 'here' | 'elsewhere' | 'unknown'
  /** False while a starting broker replays metadata that may be older than its files. */
  readonly isCaughtUp: boolean
  /** The metadata contains this process's registration. */
  readonly hasEntered: boolean
  /** The topic was soft-deleted, and its logs are being closed. */
  readonly isClosing: boolean
  /** Opening the log could take the files or the name of a soft-deleted topic. */
  readonly isOpeningForbidden: boolean
  readonly isOpen: boolean
  /** The log is corrupt and could not be opened, so its topic id is unknown. */
  readonly isRefused: boolean
  /** Another partition has the directory, on a file system that ignores case. */
  readonly isBlocked: boolean
  /** The log is corrupt or outdated, and this replica is neither in sync nor eligible to lead. */
  readonly isReplaceable: boolean
}

/** Actions that change the facts, so that another decision follows. Each is taken at most once, in this order. */
export type Step = 'await-closing' | 'release-name' | 'check-topic-id' | 'open'

export type ReplicaAction = Step | 'assign-role' | 'replace' | 'postpone-removal' | 'set-aside' | 'delete' | 'none'

/** `previous` is the step that has just succeeded, or null for the first decision about a metadata change. */
export function actionFor(facts: ReplicaFacts, previous: Step | null): ReplicaAction {
  switch (previous) {
    case null:
      return facts.isClosing ? 'await-closing' : actionByAssignment(facts)
    case 'await-closing':
      return actionByAssignment(facts)
    case 'release-name':
      return removal(facts)
    case 'check-topic-id':
      return opening(facts)
    case 'open':
      return actionAfterOpening(facts)
  }
}

function actionByAssignment(facts: ReplicaFacts): ReplicaAction {
  if (facts.isOpeningForbidden || facts.assignment === 'unknown') return 'none'
  if (facts.assignment === 'elsewhere') return facts.isBlocked ? 'release-name' : removal(facts)
  // The files may belong to a later topic of the same name.
  return facts.isCaughtUp ? opening(facts) : 'check-topic-id'
}

function removal({ isOpen, isRefused, isCaughtUp }: ReplicaFacts): ReplicaAction {
  if (!isOpen && !isRefused) return 'none'
  // Later metadata may have given the replica back, and the files may be from that time.
  if (!isCaughtUp) return 'postpone-removal'
  return isOpen ? 'delete' : 'set-aside'
}

function opening(facts: ReplicaFacts): ReplicaAction {
  return facts.isOpen ? actionAfterOpening(facts) : 'open'
}

function actionAfterOpening({ hasEntered, isReplaceable, isOpen }: ReplicaFacts): ReplicaAction {
  if (hasEntered && isReplaceable) return 'replace'
  return isOpen ? 'assign-role' : 'none'
}

export interface DeletionFacts {
  readonly isSoftDeleted: boolean
  /** The newest metadata has the topic again, under the same name. */
  readonly isUndeleted: boolean
  readonly isCaughtUp: boolean
  readonly wasOpen: boolean
  /** The log is refused or blocked. */
  readonly isUnusable: boolean
}

/** What happens to the directory that has the name of a deleted topic's partition. soft-deleted-replicas.ts moves the usable logs
 *  of a soft-deleted topic. */
export function actionAfterDeletion(facts: DeletionFacts): 'delete' | 'set-aside' | 'none' {
  if (facts.isSoftDeleted) {
    // The log of an undeleted topic stays refused, because an empty log in its place could be elected.
    return facts.isUnusable && facts.isCaughtUp && !facts.isUndeleted ? 'set-aside' : 'none'
  }
  // After a restart, a directory that was not opened may belong to a newer topic of the same name. An unusable log is
  // deleted nevertheless, because it would block that topic.
  return facts.wasOpen || facts.isUnusable ? 'delete' : 'none'
}
