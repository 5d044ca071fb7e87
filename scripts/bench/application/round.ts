// A round: new applications start on a cluster, go through a few events together, and end. Rounds are short, because each
// event uses up partitions without a commit, and many idle partitions would slow kafkajs down.

import { pause } from '../../../clients/cluster/pause.ts'
import { untilDone, untilInSync } from '../client/preparation.ts'
import type { Nodes } from '../workload.ts'
import { Application } from './application.ts'
import type { Client } from './clients.ts'
import type { Event, Times } from './events.ts'
import type { Tally } from './reports.ts'

export interface Round {
  readonly events: readonly Event[]
  readonly clients: readonly Client[]
  /** The mean pause of a steady service between its sends. */
  readonly pauseMs: number
}

/** What one application saw of one event. */
export interface Result extends Times, Tally {
  readonly event: Pick<Event, 'name' | 'isPlanned' | 'needsFailover'>
  readonly where: string
  readonly client: string
  /** The application's groups that the event's node coordinated when the event began. */
  readonly coordinated: readonly string[]
  /** True if the application did not work again, or only after the return of a killed node. */
  readonly isStuck: boolean
}

export const USUAL_PAUSE_MS = 300
/** After each record for the quiet topic. The records are spread, so that one of them meets a rebalance. */
const QUIET_PAUSES_MS = [150, 350, 100]

/** Yields the results of each event when it has ended. The nodes take turns. */
export async function* playRound(nodes: Nodes, { events, clients, pauseMs }: Round): AsyncGenerator<Result> {
  const applications = clients.map(client => new Application(nodes, client))
  const pairs = events.map(each => (each.undoneBy === undefined ? [each] : [each, each.undoneBy]))
  try {
    await untilInSync(nodes)
    await Promise.all(applications.map(each => each.start(pairs.flat().length * QUIET_PAUSES_MS.length, pauseMs)))
    let fromMs = Date.now()
    for (const [index, pair] of pairs.entries()) {
      const inTurn = nodes.places[index % nodes.places.length]!.nodeId
      const nodeId = pair[0]!.about === 'controller' ? await controllerOf(nodes) : inTurn
      const where = pair[0]!.about === 'all' ? 'all nodes' : `node ${nodeId}`
      for (const event of pair) {
        const groups = await Promise.all(applications.map(each => each.groupsCoordinatedBy(nodeId)))
        const stalled = new Set<Application>()
        const changed = () => sendOccasionally(applications)
        const times = await event.play({ nodes, applications, nodeId, changed, stalled })
        await untilInSync(nodes)
        const healedMs = Date.now()
        const flows = await Promise.all(applications.map(each => each.flowsSince(healedMs)))
        // The periods have no gaps, so each send is judged, and they end when no backlog is left for the next event.
        const period = { fromMs, toMs: Date.now() }
        fromMs = period.toMs
        await Promise.all(applications.map(each => each.settle(period)))
        nodes.healed()
        for (const [at, each] of applications.entries()) {
          const isStuck = !flows[at] || (event.needsFailover === true && stalled.has(each))
          yield {
            event,
            where,
            client: each.client.name,
            coordinated: groups[at]!,
            isStuck,
            ...times,
            ...each.tally(period)
          }
        }
        if (flows.includes(false)) throw new Error(`an application did not work again after ${event.name}`)
      }
    }
    for (const each of applications) await each.checkNothingVanished()
  } finally {
    for (const each of applications) await each.stop()
  }
  for (const each of applications) await each.dropTopics()
}

function controllerOf({ places, watch }: Nodes): Promise<number> {
  return untilDone('a controller', () => watch.first(places, place => watch.controller(place)))
}

async function sendOccasionally(applications: readonly Application[]): Promise<void> {
  for (const each of applications) each.tell('rare')
  for (const ms of QUIET_PAUSES_MS) {
    for (const each of applications) each.sendToQuietTopic()
    await pause(ms)
  }
}
