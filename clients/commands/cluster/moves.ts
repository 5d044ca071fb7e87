// moldau cluster balance, drain, shrink and replace, and moldau topic move: move partitions between brokers while
// clients work.

import { randomUUID } from 'node:crypto'
import { type Command, Option } from 'commander'
import { keepingAlive, systemClock } from '../../../broker/runtime/clock.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MoveProgress } from '../../operations/balance/execution.ts'
import { bytesToCopy, type Goal, namesText } from '../../operations/balance/layout.ts'
import {
  brokersFrom,
  checkNodes,
  type NodeStep,
  performStep,
  removalSteps
} from '../../operations/balance/membership.ts'
import { type Rebalanced, type RebalanceOptions, rebalance } from '../../operations/balance/run.ts'
import { growingPartitions, stopRun } from '../../operations/balance/run-state.ts'
import { raiseMinimumOfStateTopics } from '../../operations/balance/state-topics.ts'
import { parseThrottle, THROTTLE } from '../../operations/balance/throttle.ts'
import { planWarnings } from '../../operations/balance/warnings.ts'
import { TOLERANT_VOTERS } from '../../operations/checks/redundancy.ts'
import { parseTopicChoice, partitionsIn, type TopicChoice } from '../../operations/partitions/choice.ts'
import { bytesText, plural } from '../../operations/quantities.ts'
import { unlessDenied } from '../../operations/requests/denied.ts'
import { describeQuorum } from '../../operations/requests/quorum.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { topicsOf } from '../../operations/requests/topics.ts'
import { minimumsOf } from '../../operations/write-tolerance.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { note, printJson, printLine } from '../base/print.ts'
import { Progress } from '../base/progress.ts'
import { noteWarnings, parseCount, parsed, parsedList } from '../base/record-flags.ts'
import { parseDuration } from '../base/waiting.ts'
import { printPlan, warnOfLowRate } from './plan.ts'

interface Flags extends ConnectionFlags, OutputFlags {
  readonly dryRun?: boolean
  readonly stop?: boolean
  readonly throttle: number
  readonly measure: number
  readonly replicationFactor?: number
  readonly remove?: boolean
  readonly to?: readonly BrokerId[]
  readonly fewerReplicas?: boolean
}

const HELP = `
Ctrl-C, or --stop from any machine, cancels the unfinished moves and keeps the
finished ones. Repeat the command to continue, or to change the throttle.`

const STEP_TEXTS: Readonly<Record<NodeStep['action'], readonly [planned: string, done: string]>> = {
  'add voter': ['would become a voter', 'is a voter now'],
  'remove voter': ['would no longer be a voter', 'is no longer a voter'],
  unregister: ['would be unregistered', 'is unregistered'],
  stop: [
    'would stay registered, because it is running',
    'has no replicas: stop it, and repeat this command to unregister it'
  ]
}

export function defineMoves(cluster: Command): void {
  const factor = parsed('--replication-factor', parseCount)
  withMoveFlags(cluster.command('balance'))
    .description('Spread replicas and leaders evenly over the brokers, by size and load.')
    .option('--replication-factor <N>', 'give every partition at least N replicas, also in internal topics', factor)
    .action(({ replicationFactor }: Flags, command: Command) => run({ kind: 'balance', replicationFactor }, command))
  withMoveFlags(cluster.command('drain'))
    .description('Move all replicas away from these nodes, whether they are running or not.')
    .argument('<NODE...>', 'node ids', parsedList('NODE', parseNodeId))
    .option('--remove', 'then remove the nodes from the voters, and unregister those that are stopped')
    .option('--replication-factor <N>', 'replace a drained replica only if fewer than N would remain', factor)
    .action((nodes: BrokerId[], { replicationFactor }: Flags, command: Command) =>
      run({ kind: 'drain', nodes, replicationFactor }, command)
    )
  withMoveFlags(cluster.command('shrink'))
    .description('Drain all brokers whose id is COUNT or higher, before they are decommissioned.')
    .argument('<COUNT>', 'the number of brokers that remain, if their ids start at 0', parsed('COUNT', parseCount))
    .action(shrink)
  withMoveFlags(cluster.command('replace'))
    .description('Move the replicas and the voter role of one node to another node.')
    .argument('<OLD>', 'the id of a running or dead node', parsed('OLD', parseNodeId))
    .argument('<NEW>', 'the id of a running node', parsed('NEW', parseNodeId))
    .action((old: BrokerId, replacement: BrokerId, _: Flags, command: Command) =>
      run({ kind: 'replace', old, replacement }, command)
    )
}

export function defineTopicMove(command: Command): void {
  withMoveFlags(command)
    .description('Reassign partitions to the given brokers, or change their replication factor.')
    .argument('[TOPIC...]', 'a topic, or orders:1 for a partition', parsedList('TOPIC', parseTopicChoice))
    .option('--to <BROKERS>', 'the new replicas, the leader first: 3,1,2', parsed('--to', parseReplicas))
    .option('--fewer-replicas', 'allow the replication factor to decrease')
    .action(moveTopics)
}

function withMoveFlags(command: Command): Command {
  const throttle = new Option('--throttle <RATE>', 'rate limit for each broker in bytes per second, or off')
  const measure = new Option('--measure <TIME>', 'how long the load is measured; 0s ignores the load')
  return withOutput(withConnection(command))
    .option('--dry-run', 'only show the plan')
    .addOption(throttle.argParser(parsed('--throttle', parseThrottle)).default(parseThrottle(THROTTLE), THROTTLE))
    .addOption(measure.argParser(parsed('--measure', parseDuration)).default(parseDuration('3s'), '3s'))
    .addOption(new Option('--stop', 'stop the running balance, drain, replace or move').conflicts('dryRun'))
    .addHelpText('after', HELP)
}

export function parseNodeId(text: string): BrokerId {
  if (/^\d{1,10}$/.test(text)) return Number(text)
  throw new MoldauError('ERR_USAGE', `'${text}' is not a node id; 'moldau cluster' lists the ids`)
}

function parseReplicas(text: string): readonly BrokerId[] {
  const ids = text.split(',').map(each => parseNodeId(each.trim()))
  if (new Set(ids).size < ids.length) throw new MoldauError('ERR_USAGE', `'${text}' names a broker twice`)
  return ids
}

async function run(goal: Goal, command: Command): Promise<void> {
  // If the parent command `cluster` defines the same option, such as --bootstrap, commander stores its value on the
  // parent command.
  const flags = command.optsWithGlobals<Flags>()
  await keepingAlive(withRemote(flags, remote => (flags.stop ? stop(remote, flags) : reach(remote, goal, flags))))
}

async function shrink(count: number, _: Flags, command: Command): Promise<void> {
  const flags = command.optsWithGlobals<Flags>()
  const nodes = flags.stop ? [] : await withRemote(flags, remote => brokersFrom(remote, count))
  if (nodes.length > 0 || flags.stop) await run({ kind: 'drain', nodes }, command)
  else if (flags.output === 'json') printJson({ outcome: 'done', moves: [], finishedMoves: 0, cordoned: [], steps: [] })
  else printLine(`no broker has the id ${count} or a higher one`)
}

async function moveTopics(choices: readonly TopicChoice[], flags: Flags, command: Command): Promise<void> {
  if (flags.stop) return await withRemote(flags, remote => stop(remote, flags))
  const { to: replicas } = flags
  if (choices.length === 0 || replicas === undefined) {
    return command.error('error: say what and where, as in moldau topic move orders:1 --to 3,1,2')
  }
  const moving = withRemote(flags, async remote => {
    const partitions = await partitionsIn(remote, choices)
    const reduced = partitions.filter(each => each.replicas.length > replicas.length)
    // With `--to 3`, a user may well mean only the leader.
    if (reduced.length > 0 && !flags.fewerReplicas) {
      const message = `${namesText(reduced)} would keep only ${plural(replicas.length, 'replica')}`
      throw new MoldauError('ERR_USAGE', `${message}; --to names all replicas. If you mean it, add --fewer-replicas`)
    }
    await reach(remote, { kind: 'move', partitions, replicas }, flags)
  })
  await keepingAlive(moving)
}

async function stop(remote: Remote, { output }: Flags): Promise<void> {
  const cancelled = await stopRun(remote)
  if (output === 'json') return printJson({ wasRunning: cancelled !== null, cancelled: cancelled ?? 0 })
  if (cancelled !== null) return printLine(`stopped; cancelled ${plural(cancelled, 'unfinished move')}`)
  printLine('no balance, drain or replace is running')
  const growing = await growingPartitions(remote)
  if (growing === 0) return
  printLine(
    `the controller continues to add replicas to ${plural(growing, 'partition')}; ` +
      'to limit the copies: moldau config set broker moldau.balance.rate=BYTES_PER_SECOND'
  )
}

async function warnOfFewVoters(remote: Remote, steps: readonly NodeStep[]): Promise<void> {
  const removed = steps.filter(each => each.action === 'remove voter').length
  if (removed === 0) return
  const added = steps.filter(each => each.action === 'add voter').length
  const left = (await remote.persist(() => describeQuorum(remote))).voters.length + added - removed
  if (left < TOLERANT_VOTERS && added < removed)
    noteWarnings([`this leaves ${plural(left, 'voter')}, so the cluster has no controller as soon as one stops`])
}

async function reach(remote: Remote, goal: Goal, flags: Flags): Promise<void> {
  const interrupt = interrupts()
  const isTable = flags.output === 'table'
  await checkNodes(remote, goal)
  const stepsNow = async (earlier: readonly NodeStep[]): Promise<readonly NodeStep[]> =>
    goal.kind === 'replace' || flags.remove ? await removalSteps(remote, goal, earlier) : []
  // If the voters cannot be changed, the command fails here, before any partition has moved.
  const planned = await stepsNow([])
  await warnOfFewVoters(remote, planned)
  const steps: NodeStep[] = []
  const perform = async (list: readonly NodeStep[]): Promise<void> => {
    for (const step of list) {
      if (!flags.dryRun) await performStep(remote, goal, step)
      if (isTable) printLine(`node ${step.nodeId} ${STEP_TEXTS[step.action][flags.dryRun ? 0 : 1]}`)
      steps.push(step)
    }
  }
  // Replace the voter first, so that the quorum is not one voter short while the partitions are copied.
  const first =
    goal.kind === 'replace' ? planned.filter(({ action }) => action === 'add voter' || action === 'remove voter') : []
  const result = await moveWithProgress(remote, flags, {
    goal,
    signal: interrupt.signal,
    beforeMoves: () => perform(first)
  })
  const { outcome, plan, finished, notElected, cordoned } = result
  if (isTable) printOutcome(result)
  if (notElected.length > 0) note(`moldau: the planned leaders of ${namesText(notElected)} could not be elected`)
  const isComplete = outcome === 'done' || outcome === 'planned'
  if (outcome === 'done' && goal.kind === 'balance' && goal.replicationFactor !== undefined) {
    for (const line of await unlessDenied(raiseMinimumOfStateTopics(remote), [])) note(line)
  }
  if (isComplete) await perform(await stepsNow(planned))
  if (!isTable) printJson({ outcome, moves: plan.moves, finishedMoves: finished.length, cordoned, steps })
  else if (flags.dryRun) note('nothing was changed')
  if (!isComplete) process.exitCode = interrupt.exitCode ?? 1
}

async function moveWithProgress(
  remote: Remote,
  flags: Flags,
  given: Pick<RebalanceOptions, 'goal' | 'signal' | 'beforeMoves'>
): Promise<Rebalanced> {
  const { throttle: rate, measure: measureMs, dryRun } = flags
  const minimums = await minimumsOf(remote, await topicsOf(remote, null))
  let line = new Progress(() => 'measuring the load')
  let latest: MoveProgress | null = null
  const onPlan = (plan: Rebalanced['plan']): void => {
    line.stop()
    if (flags.output === 'table') printPlan(plan, rate)
    warnOfLowRate(plan, rate)
    noteWarnings(planWarnings(plan, given.goal, minimums))
  }
  const onProgress = (progress: MoveProgress): void => {
    const missing = progress.missing.filter(id => !latest?.missing.includes(id))
    if (latest === null || missing.length > 0) {
      line.stop()
      for (const id of missing)
        note(`moldau: waiting for broker ${id}, which does not respond; start it, or drain it too`)
      line = new Progress(() => movesText(latest ?? progress))
    }
    latest = progress
  }
  const options = { ...given, runId: randomUUID(), rate, measureMs, dryRun, onPlan, onProgress }
  return await rebalance({ remote, clock: systemClock }, options).finally(() => line.stop())
}

function movesText({ finishedMoves, moves, copiedBytes, bytes }: MoveProgress): string {
  return `${finishedMoves} of ${plural(moves, 'move')}, ${bytesText(copiedBytes)} of ${bytesText(bytes)}`
}

function printOutcome({ outcome, finished, cordoned }: Rebalanced): void {
  const moves = plural(finished.length, 'move')
  if (outcome === 'stopped') printLine(`stopped after ${moves}; repeat the command to continue`)
  else if (outcome === 'taken over') printLine(`another command has taken over after ${moves}`)
  else if (finished.length > 0) printLine(`finished ${moves}, copied ${bytesText(bytesToCopy(finished))}`)
  for (const id of cordoned) {
    printLine(`broker ${id} gets no new replicas; to use it again: moldau config delete broker:${id} cordoned.log.dirs`)
  }
}
