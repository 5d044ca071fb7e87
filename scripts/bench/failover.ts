// `npm run failover` with options: an ordinary application goes through many events, with each client on each subject.

import { findKafka } from '../kafka/launcher.ts'
import { CLIENT_NAMES, clientOf } from './application/clients.ts'
import { type Event, SERIES } from './application/events.ts'
import { isWrong, resultTable, resultText } from './application/results.ts'
import { playRound, type Result, type Round, USUAL_PAUSE_MS } from './application/round.ts'
import { NAMESPACE_SET_UP } from './application/vanishing.ts'
import { OWN, STOCK } from './client/names.ts'
import { command, elapsed } from './command.ts'
import { isInOwnNamespace, restartInNamespace } from './namespace.ts'
import { count, failWith, SET, text, type Values } from './options.ts'
import { clusterMakerOf } from './subjects/cluster.ts'
import { atWorst } from './subjects/launch.ts'
import type { Subject } from './subjects/subject.ts'

const OPTIONS = {
  events: text('NAME,NAME:N', 'the events; N replaces --count', 'planned,kill,silent'),
  count: count('events for each name, without those that change the cluster back', 30),
  clients: text(
    'NAME,NAME',
    `${CLIENT_NAMES.join(', ')}: an application with each, at the same time\n` +
      `(${OWN}, and in planned events and kills of one node also ${STOCK})`
  ),
  subjects: text('NAME,NAME', 'moldau, kafka, or the build directory of another moldau; one after the other', 'moldau'),
  clusters: count('clusters of a subject that share the events and run side by side', 1),
  pause: count('the mean pause of a service between its sends, in milliseconds', USUAL_PAUSE_MS),
  set: { ...SET, help: 'a broker setting; may be repeated' }
}

const USAGE = `npm run failover                 a short demonstration
npm run failover -- [options]    a measurement`

const NOTES = `  restart                 a graceful shutdown and restart, node after node; then topic elect
  move                    topic move takes partitions off their leader; then it moves them back
  drain                   cluster drain; then cluster balance
  add-partitions          topic alter adds a partition, and a new service writes to it
  planned                 these four in turn
  kill, kill-controller, kill-all    kill -9 and a start; then topic elect
  freeze                  the process hangs, and continues later; then topic elect
  vanish                  the same, and the packets for its ports are dropped (Linux)
  silent                  these two in turn

Exits with 1 if an application on moldau is stuck, a record was lost or skipped, an idempotent producer stored one twice
or out of order, or a consumer crashed after the kill of one node. Stock kafkajs may reorder records, and store them
twice in a restart, kill or hang.
KAFKAJS_LOG_LEVEL=info shows its log.`

const EVENTS_IN_A_ROUND = 6
/** With the usual 50 partitions each, the internal topics would take most of the time of a drain or a start. */
const SETTINGS = ['offsets.topic.num.partitions=3', 'transaction.state.log.num.partitions=3']

/** Returns the events of each round. */
function eventsOf(word: string, usualCount: number): Event[][] {
  const [name = '', ownCount] = word.split(':')
  const series = SERIES.get(name) ?? failWith(`no event is called ${name}; --help lists them`)
  const length = ownCount === undefined ? usualCount : OPTIONS.count.read([ownCount], 'count')
  const all = Array.from({ length }, (_, index) => series[index % series.length]!)
  return Array.from({ length: Math.ceil(length / EVENTS_IN_A_ROUND) }, () => all.splice(0, EVENTS_IN_A_ROUND))
}

/** Takes rounds from the list until it is empty. Returns false if one broke off. */
async function playOnOneCluster(newCluster: () => Subject, rounds: Round[], results: Result[]): Promise<boolean> {
  let cluster = newCluster()
  let isComplete = true
  const say = (text: string) => console.log(`${elapsed()}: ${cluster.name}, ${text}`)
  for (let round = rounds.shift(); round !== undefined; round = rounds.shift()) {
    try {
      for await (const result of playRound(await cluster.nodes!(), round)) {
        results.push(result)
        const verdict = isWrong(result) ? 'WRONG: ' : ''
        say(`${result.client}, ${result.event.name} (${result.where}): ${verdict}${resultText(result)}`)
        for (const note of cluster.takeNotes!()) say(note)
      }
    } catch (error) {
      say(`a round BROKE OFF: ${(error as Error).message}`)
      isComplete = false
      await cluster.end()
      cluster = newCluster()
    }
  }
  await cluster.end()
  return isComplete
}

/** Returns true if all rounds were played and no result is wrong. */
async function measure(name: string, newCluster: () => Subject, rounds: Round[], clusters: number): Promise<boolean> {
  const results: Result[] = []
  const printTable = () => console.log(`\n${name} (times in ms: median; maximum)\n${resultTable(results)}\n`)
  const forget = atWorst(printTable)
  const lanes = Array.from({ length: clusters }, () => playOnOneCluster(newCluster, rounds, results))
  const isComplete = !(await Promise.all(lanes)).includes(false)
  forget()
  printTable()
  return isComplete && !results.some(isWrong)
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const { clusters, pause: pauseMs } = values
  const plan = values.events.split(',').flatMap(word => eventsOf(word, values.count))
  const kafka = findKafka()
  const settings = [...SETTINGS, ...values.set]
  const subjects = new Map(values.subjects.split(',').map(name => [name, clusterMakerOf(name, kafka, settings)]))
  const names = values.clients?.split(',') ?? [STOCK, OWN]
  for (const name of names) if (!CLIENT_NAMES.includes(name)) failWith(`no client is called ${name}; --help lists them`)
  // This may download a client, which a namespace could not.
  const clients = await Promise.all(names.map(clientOf)).catch((error: Error) => failWith(error.message))
  if (plan.flat().some(each => each.name === 'vanish') && !isInOwnNamespace()) {
    await restartInNamespace(NAMESPACE_SET_UP, subjects.has('kafka') ? kafka : undefined)
    failWith('the event vanish needs a network namespace (Linux, unshare, iproute2); choose others with --events')
  }
  const rounds = plan.map(events => {
    const isForAll = values.clients !== undefined || events.every(each => each.isPlanned || each.needsFailover)
    return { events, pauseMs, clients: clients.filter(each => isForAll || each.name !== STOCK) }
  })
  let code = 0
  for (const [name, newCluster] of subjects) {
    if (!(await measure(name, newCluster, [...rounds], clusters)) && name === 'moldau') code = 1
  }
  return code
}

export const measureFailover = command({ usage: USAGE, options: OPTIONS, notes: NOTES, run })
