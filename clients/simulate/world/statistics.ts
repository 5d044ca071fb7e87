// Statistics of runs: how often each kind of fault occurred, which kinds coincided, how many records were acknowledged,
// and how long the cluster was under load. The statistics of several runs can be added.
import { FAULT_KINDS, type Fault, type FaultKind } from './fault-kinds.ts'

/** A fault that occurred, with times in milliseconds of the run. */
export interface Struck {
  readonly kind: FaultKind
  /** The index of the affected node, or of the first node if the fault affected several nodes. */
  readonly node: number
  readonly fromMs: number
  /** The end of the fault. Infinity while the fault lasts. */
  readonly toMs: number
  /** The fault as it was chosen from the seed. Its `node` may differ from the node that was affected. */
  readonly fault?: Fault
}

export interface Statistics {
  runs: number
  simulatedMs: number
  events: number
  /** CPU time that the simulation has used on the real machine. */
  cpuMs: number
  ackedRecords: number
  ackedAttempts: number
  refusedAttempts: number
  unknownAttempts: number
  committedBatches: number
  elections: number
  quorumEpochs: number
  generations: number
  transactions: number
  committedTransactions: number
  timedOutTransactions: number
  /** How often a member of a consumer or streams group was assigned additional partitions or tasks. */
  assignments: number
  /** Conversions of a group between the classic and the consumer protocol. */
  migrations: number
  seeks: number
  /** Records delivered to the workers of the queue. */
  deliveries: number
  deadLetters: number
  /** Changes of the form in which the state of a share partition is stored. */
  switchesToPages: number
  switchesToBatches: number
  parkedJobs: number
  unparkedJobs: number
  /** Acknowledged registrations. */
  schemas: number
  kafkajsSends: number
  kafkajsFailedSends: number
  kafkajsCommits: number
  plannedChanges: number
  /** Successful changes by the simulated administrator. */
  operations: number
  /** Committed changes of the voter set. */
  voterChanges: number
  /** Voters that were removed after their node had got an empty disk. */
  votersReplaced: number
  roleChanges: number
  directoryMoves: number
  /** Fetches in which a consumer got records from a follower. */
  followerReads: number
  remoteSegments: number
  /** How often a leader began its log at the end of the remote log, and appended the markers that it lacked. */
  leadersFromStore: number
  lostMarkers: number
  /** Counted on each replica. */
  mirroredRecords: number
  /** How often a stopped partition of a mirror was copied anew, or its loss accepted. */
  mirrorRemedies: number
  cuts: number
  disasters: number
  /** Acknowledged records and topics that only a wiped or restored disk had. */
  lostWithOnlyCopy: number
  /** Acknowledged records and topics that were found on a disk, but outside the cluster's logs. */
  setAside: number
  quorumRecoveries: number
  /** How often a broker got an empty disk because a flipped bit kept it from starting. */
  disksReplaced: number
  /** Metadata snapshots written by all brokers. */
  snapshotsWritten: number
  /** Metadata snapshots fetched by brokers whose log ended before the leader's log start offset. */
  snapshotsFetched: number
  /** Time in which the clients had work to do and got acknowledgements. */
  underLoadMs: number
  readonly faults: Record<FaultKind, number>
  /** How often two kinds of faults coincided. The key contains both kinds, separated by a space, in the order of
   *  FAULT_KINDS. */
  readonly overlaps: Record<string, number>
}

export function noStatistics(): Statistics {
  return {
    runs: 0,
    simulatedMs: 0,
    events: 0,
    cpuMs: 0,
    ackedRecords: 0,
    ackedAttempts: 0,
    refusedAttempts: 0,
    unknownAttempts: 0,
    committedBatches: 0,
    elections: 0,
    quorumEpochs: 0,
    generations: 0,
    transactions: 0,
    committedTransactions: 0,
    timedOutTransactions: 0,
    assignments: 0,
    migrations: 0,
    seeks: 0,
    deliveries: 0,
    deadLetters: 0,
    switchesToPages: 0,
    switchesToBatches: 0,
    parkedJobs: 0,
    unparkedJobs: 0,
    schemas: 0,
    kafkajsSends: 0,
    kafkajsFailedSends: 0,
    kafkajsCommits: 0,
    plannedChanges: 0,
    disksReplaced: 0,
    underLoadMs: 0,
    operations: 0,
    voterChanges: 0,
    votersReplaced: 0,
    roleChanges: 0,
    directoryMoves: 0,
    followerReads: 0,
    remoteSegments: 0,
    leadersFromStore: 0,
    lostMarkers: 0,
    mirroredRecords: 0,
    mirrorRemedies: 0,
    cuts: 0,
    disasters: 0,
    lostWithOnlyCopy: 0,
    setAside: 0,
    quorumRecoveries: 0,
    snapshotsWritten: 0,
    snapshotsFetched: 0,
    faults: Object.fromEntries(FAULT_KINDS.map(kind => [kind, 0])) as Record<FaultKind, number>,
    overlaps: {}
  }
}

export function countFaults(statistics: Statistics, struck: readonly Struck[]): void {
  const sorted = [...struck].sort((a, b) => a.fromMs - b.fromMs)
  for (const [index, first] of sorted.entries()) {
    statistics.faults[first.kind]++
    for (let at = index + 1; at < sorted.length; at++) {
      const second = sorted[at]!
      if (second.fromMs > first.toMs) break
      if (second.kind === first.kind) continue
      const pair = pairOf(first.kind, second.kind)
      statistics.overlaps[pair] = (statistics.overlaps[pair] ?? 0) + 1
    }
  }
}

function pairOf(one: FaultKind, other: FaultKind): string {
  return FAULT_KINDS.indexOf(one) < FAULT_KINDS.indexOf(other) ? `${one} ${other}` : `${other} ${one}`
}

export function addUp(sum: Statistics, one: Statistics): void {
  for (const [key, value] of Object.entries(one)) {
    if (typeof value === 'number') (sum as unknown as Record<string, number>)[key] = numberAt(sum, key) + value
  }
  for (const [kind, count] of Object.entries(one.faults)) sum.faults[kind as FaultKind] += count
  for (const [pair, count] of Object.entries(one.overlaps)) sum.overlaps[pair] = (sum.overlaps[pair] ?? 0) + count
}

function numberAt(statistics: Statistics, key: string): number {
  return (statistics as unknown as Record<string, number>)[key] ?? 0
}

export function countOf(statistics: Statistics): number {
  return Object.values(statistics.faults).reduce((sum, count) => sum + count, 0)
}

/** Returns the statistics of one run in one line. */
export function inOneLine(s: Statistics): string {
  const seconds = s.simulatedMs / 1000
  const head = `${(seconds / 60).toFixed(1)} min, ${countOf(s)} faults, ${s.ackedRecords} records acked, `
  if (s.disasters > 0) return `${head}${s.transactions} transactions, ${s.cuts} snapshots, ${s.disasters} disasters`
  if (s.faults.join + s.faults.replace > 0)
    return `${head}${s.lostWithOnlyCopy} lost with their only copy, ${s.setAside} set aside, ${s.quorumRecoveries} quorum recoveries`
  if (s.mirroredRecords > 0)
    return `${head}${s.transactions} transactions, ${s.mirrorRemedies} stopped partitions repaired`
  return (
    head +
    (s.kafkajsSends > 0 ? `${s.kafkajsSends} sends of kafkajs, ` : '') +
    `${percent(s.underLoadMs, s.simulatedMs)} under load, ${s.elections} elections, ${s.quorumEpochs} quorum epochs, ` +
    `${s.generations} generations, ${s.operations} operations, ${s.snapshotsWritten} snapshots written and ${s.snapshotsFetched} fetched, ` +
    `${s.transactions} transactions, ${s.assignments} assignments, ${s.deliveries} deliveries, ` +
    `${s.events} events, ${(s.cpuMs / Math.max(1, seconds)).toFixed(2)} ms/s`
  )
}

/** Returns the full statistics of several runs. `kinds` may include faults that never occurred. Other lines
 *  are left out if all their counts are 0. */
export function inFull(s: Statistics, kinds = FAULT_KINDS.filter(kind => s.faults[kind] > 0)): string {
  const width = Math.max(0, ...kinds.map(kind => kind.length))
  const pairs = kinds.flatMap((one, index) => kinds.slice(index + 1).map(other => `${one} ${other}`))
  const rarest = pairs.reduce<[string, number]>(
    (least, pair) => ((s.overlaps[pair] ?? 0) < least[1] ? [pair, s.overlaps[pair] ?? 0] : least),
    ['', Number.POSITIVE_INFINITY]
  )
  const lines = [
    `${s.runs} run${s.runs === 1 ? '' : 's'}, ${(s.simulatedMs / 3_600_000).toFixed(2)} simulated hours, ${s.events} events, ` +
      `${(s.cpuMs / 1000).toFixed(1)} s of CPU (${(s.cpuMs / Math.max(1, s.simulatedMs / 1000)).toFixed(2)} ms per second)`,
    `${s.ackedRecords} records acked; attempts: ${s.ackedAttempts} acked, ${s.refusedAttempts} rejected, ${s.unknownAttempts} unknown`,
    `under load for ${percent(s.underLoadMs, s.simulatedMs)} of the time; ${s.elections} elections, ` +
      `${s.quorumEpochs} quorum epochs, ${s.generations} group generations, ` +
      `${s.operations} operations`,
    `${s.transactions} transactions: ${s.committedTransactions} committed, ${s.timedOutTransactions} timed out`,
    `${s.assignments} assignments, ${s.migrations} migrations and ${s.seeks} seeks in consumer and streams groups`,
    `${s.deliveries} deliveries and ${s.deadLetters} dead letters in the queue`,
    `${s.parkedJobs} jobs parked and ${s.unparkedJobs} unparked, ${s.switchesToPages} switches to pages and ${s.switchesToBatches} back`,
    `${s.schemas} schemas registered`,
    `${s.kafkajsSends} sends of kafkajs resolved and ${s.kafkajsFailedSends} failed, and ${s.kafkajsCommits} transfers committed, through ${s.plannedChanges} planned changes`,
    `${s.snapshotsWritten} snapshots of the metadata written, ${s.snapshotsFetched} fetched by lagging nodes`,
    `${s.voterChanges} changes of voters, ${s.votersReplaced} lost voters removed, ${s.roleChanges} changes of roles`,
    `${s.directoryMoves} moves between directories, ${s.followerReads} reads from followers`,
    `${s.remoteSegments} segments uploaded; ${s.leadersFromStore} leaders began from the object store, ${s.lostMarkers} lacked markers`,
    `${s.cuts} snapshots written, ${s.disasters} disasters`,
    `${s.lostWithOnlyCopy} records and topics lost with their only copy, ${s.setAside} set aside, ${s.quorumRecoveries} quorum recoveries`,
    `${s.mirroredRecords} mirrored records checked, ${s.mirrorRemedies} stopped partitions repaired`,
    `${countOf(s)} fault${countOf(s) === 1 ? '' : 's'}:`
  ].filter(line => /[1-9]/.test(line))
  for (const kind of kinds) {
    lines.push(`  ${kind.padEnd(width)} ${String(s.faults[kind]).padStart(7)}  ${overlapsOf(s, kind, kinds)}`.trimEnd())
  }
  if (s.disksReplaced > 0)
    lines.push(`${s.disksReplaced} brokers did not start after a bit had flipped, and got an empty disk`)
  // One run is too short for most pairs.
  if (pairs.length > 0 && s.runs > 1) lines.push(`rarest pair: ${rarest[0]}, ${rarest[1]} times`)
  return lines.join('\n')
}

function overlapsOf(s: Statistics, kind: FaultKind, kinds: readonly FaultKind[]): string {
  const counts = kinds.filter(other => other !== kind).map(other => s.overlaps[pairOf(kind, other)] ?? 0)
  return counts.length === 0 || counts.includes(0)
    ? ''
    : `overlapped with each of the other kinds at least ${Math.min(...counts)} times`
}

function percent(part: number, whole: number): string {
  return `${((100 * part) / Math.max(1, whole)).toFixed(0)} %`
}

export function addUnderLoad(s: Statistics, now: { isBusy: boolean; hasAcks: boolean; ms: number }): void {
  if (now.isBusy && now.hasAcks) s.underLoadMs += now.ms
}

/** For clients that never rest. The result is to be called every `ms`. */
export function loadMeter(s: Statistics, ms: number): () => void {
  let ackedRecords = 0
  return () => {
    addUnderLoad(s, { isBusy: true, hasAcks: s.ackedRecords > ackedRecords, ms })
    ackedRecords = s.ackedRecords
  }
}
