// moldau disk: lists the log directories of brokers, and moves replicas between those of one broker.
import type { Command } from 'commander'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { pause } from '../../cluster/pause.ts'
import { nameOf, namesText } from '../../operations/balance/layout.ts'
import { parseTopicChoice, partitionsIn, type TopicChoice } from '../../operations/partitions/choice.ts'
import {
  beginDirectoryMoves,
  type Directory,
  type DirectoryMove,
  directoriesOf,
  directoryNamed,
  type MoveState,
  planDirectoryMoves,
  stateOfMoves
} from '../../operations/partitions/directories.ts'
import { bytesText, plural } from '../../operations/quantities.ts'
import { mayPass, type Remote } from '../../operations/requests/remote.ts'
import { keyOf } from '../../operations/requests/topics.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { note, printJson, printLine, printTable } from '../base/print.ts'
import { Progress } from '../base/progress.ts'
import { parsed, parsedList } from '../base/record-flags.ts'
import { parseNodeId } from '../cluster/moves.ts'

interface MoveFlags extends ConnectionFlags, OutputFlags {
  readonly from?: string
  readonly to: string
  readonly dryRun?: boolean
}

const POLL_MS = 200
const HELP = `
The partitions stay in service. Ctrl-C cancels the unfinished moves and keeps the
finished ones. To limit the rate:
  moldau config set broker:1 replica.alter.log.dirs.io.max.bytes.per.second=50MB

Examples:
  moldau disk move 1 orders:0 --to /disk2/moldau
  moldau disk move 1 --from /disk1/moldau --to /disk2/moldau`

export function define(command: Command): void {
  withOutput(withConnection(command.command('list')))
    .description('List the log directories with their sizes and free space.')
    .argument('[BROKER...]', 'node ids (default: all)', parsedList('BROKER', parseNodeId))
    .option('--replicas', 'list each replica instead')
    .action(list)
  withOutput(withConnection(command.command('move')))
    .description('Move replicas to another log directory of the same broker.')
    .argument('<BROKER>', 'a node id', parsed('BROKER', parseNodeId))
    .argument('[TOPIC...]', 'a topic, or orders:1 for a partition', parsedList('TOPIC', parseTopicChoice))
    .option('--from <DIRECTORY>', 'the replicas in this directory')
    .requiredOption('--to <DIRECTORY>', "one of the broker's log.dirs")
    .option('--dry-run', 'only show the plan')
    .addHelpText('after', HELP)
    .action(move)
}

/** Returns all brokers if none is named. Rejects for an unknown one. */
export async function brokersNamed(remote: Remote, named: readonly BrokerId[]): Promise<readonly BrokerId[]> {
  const { brokers } = await remote.any(describeCluster, { includeFencedBrokers: true })
  const ids = brokers.map(each => each.brokerId).sort((a, b) => a - b)
  const unknown = named.find(id => !ids.includes(id))
  if (unknown === undefined) return named.length === 0 ? ids : named
  throw new MoldauError('ERR_UNKNOWN_NAME', `the cluster has no broker ${unknown}; its brokers are ${ids.join(', ')}`)
}

async function list(
  named: readonly BrokerId[],
  flags: ConnectionFlags & OutputFlags & { readonly replicas?: boolean }
): Promise<void> {
  const silent: string[] = []
  const directories = await withRemote(flags, async remote => {
    const ofBroker = (id: BrokerId): Promise<readonly Directory[]> =>
      directoriesOf(remote, id).catch(error => {
        if (!isFailure(error) || !mayPass(error)) throw error
        silent.push(error.message)
        return []
      })
    return (await Promise.all((await brokersNamed(remote, named)).map(ofBroker))).flat()
  })
  if (flags.output === 'json') printJson(directories)
  else if (flags.replicas) printReplicas(directories)
  else printDirectories(directories)
  if (silent.length > 0) throw new MoldauError('ERR_DISCONNECTED', silent.join('\nmoldau: '))
}

function printDirectories(directories: readonly Directory[]): void {
  const cells = directories.map(({ broker, path, state, replicas, freeBytes, deletedBytes }) => {
    if (state === 'offline') return [broker, path, state, null, null, null, null]
    const bytes = replicas.reduce((sum, each) => sum + each.bytes, 0)
    const free = freeBytes === null ? null : bytesText(freeBytes)
    return [broker, path, state, replicas.length, bytesText(bytes), free, bytesText(deletedBytes)]
  })
  printTable(['BROKER', 'DIRECTORY', 'STATE', 'REPLICAS', 'DATA', 'FREE', 'SOFT-DELETED'], cells)
}

function printReplicas(directories: readonly Directory[]): void {
  const cells = directories.flatMap(({ broker, path, replicas }) =>
    replicas.map(({ topic, partition, bytes, isFuture }) => {
      return [broker, path, topic, partition, `${bytesText(bytes)}${isFuture ? ', being copied here' : ''}`]
    })
  )
  printTable(['BROKER', 'DIRECTORY', 'TOPIC', 'PARTITION', 'DATA'], cells)
}

async function move(
  broker: BrokerId,
  choices: readonly TopicChoice[],
  flags: MoveFlags,
  command: Command
): Promise<void> {
  if (choices.length === 0 && flags.from === undefined) command.error('error: name topics, or --from DIRECTORY')
  await withRemote(flags, async remote => {
    const moves = await plan(remote, broker, choices, flags)
    const isTable = flags.output === 'table'
    if (isTable && moves.length > 0) {
      const cells = moves.map(({ topic, partition, from, to, bytes }) => [topic, partition, from, to, bytesText(bytes)])
      printTable(['TOPIC', 'PARTITION', 'FROM', 'TO', 'DATA'], cells)
    }
    const { finished, problems } = flags.dryRun ? { finished: [], problems: [] } : await carryOut(remote, broker, moves)
    if (!isTable) printJson({ moves, finishedMoves: finished.length })
    else if (moves.length === 0) printLine('no replica has to move')
    else if (flags.dryRun) note('nothing was changed')
    else printLine(`finished ${finished.length} of ${plural(moves.length, 'move')}`)
    if (problems.length > 0) throw new MoldauError('ERR_REQUEST_FAILED', problems.join('\nmoldau: '))
  })
}

async function plan(
  remote: Remote,
  broker: BrokerId,
  choices: readonly TopicChoice[],
  { from, to }: MoveFlags
): Promise<readonly DirectoryMove[]> {
  await brokersNamed(remote, [broker])
  const directories = await directoriesOf(remote, broker)
  const target = directoryNamed(directories, to)
  const source = from === undefined ? null : directoryNamed(directories, from)
  const refuse = (message: string): never => {
    throw new MoldauError('ERR_REQUEST_FAILED', message)
  }
  for (const each of [source, target]) if (each?.state === 'offline') refuse(`${each.path} is offline`)
  const held = (await partitionsIn(remote, choices)).filter(each => each.replicas.includes(broker))
  for (const { topic, partitions } of choices) {
    const numbers = held.filter(each => each.topic === topic).map(each => each.partition)
    const absent = partitions?.find(each => !numbers.includes(each))
    if (numbers.length > 0 && absent === undefined) continue
    const name = absent === undefined ? topic : nameOf({ topic, partition: absent })
    refuse(`broker ${broker} has no replica of ${name}; 'moldau topic move' moves replicas between brokers`)
  }
  const keys = new Set(held.map(keyOf))
  const moves = planDirectoryMoves(directories, target, (replica, directory) => {
    return (choices.length === 0 || keys.has(keyOf(replica))) && (source === null || directory === source)
  })
  const bytes = moves.reduce((sum, each) => sum + (each.from === each.to ? 0 : each.bytes), 0)
  if (target.freeBytes !== null && bytes > target.freeBytes)
    refuse(`${target.path} would get ${bytesText(bytes)}, and has ${bytesText(target.freeBytes)} free`)
  return moves
}

async function carryOut(
  remote: Remote,
  broker: BrokerId,
  moves: readonly DirectoryMove[]
): Promise<{ finished: readonly DirectoryMove[]; problems: readonly string[] }> {
  if (moves.length === 0) return { finished: [], problems: [] }
  const interrupt = interrupts()
  const refusals = await beginDirectoryMoves(remote, broker, moves)
  const begun = moves.filter(each => !refusals.has(keyOf(each)))
  const look = async (): Promise<MoveState> =>
    stateOfMoves(await remote.persist(() => directoriesOf(remote, broker)), begun)
  const bytes = bytesText(begun.reduce((sum, each) => sum + each.bytes, 0))
  let state = await look()
  const line = new Progress(() => `${bytesText(state.copiedBytes)} of ${bytes}`)
  try {
    while (state.running.length > 0 && !interrupt.signal.aborted) {
      await pause(POLL_MS)
      state = await look()
    }
  } finally {
    line.stop()
  }
  const problems = [...refusals.values()]
  if (state.failed.length > 0) {
    const causes = 'the move was cancelled, or the log of the broker has replica-move-failed'
    problems.push(`broker ${broker} has not moved ${namesText(state.failed)}: ${causes}`)
  }
  if (state.running.length > 0) {
    // A move to the directory that a replica is in cancels its copy.
    await beginDirectoryMoves(
      remote,
      broker,
      state.running.map(each => ({ ...each, to: each.from }))
    )
    note(`cancelled ${plural(state.running.length, 'unfinished move')}`)
    process.exitCode = interrupt.exitCode ?? 1
  }
  return { finished: state.finished, problems }
}
