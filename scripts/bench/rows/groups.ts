// Measures how long 100 consumers take to form one group. The time begins with the first JoinGroup request. It ends
// when all consumers are members of the same generation.

import { pause } from '../../../clients/cluster/pause.ts'
import { isStable, type Joined, join } from '../client/member.ts'
import { Pipe } from '../client/pipe.ts'
import { ClusterAdmin } from '../client/preparation.ts'
import type { Outcome, Scene, Stage } from '../workload.ts'

/** The interval between two heartbeats. A heartbeat tells a member that it has to join again. */
const BEAT_MS = 100
let groups = 0

export async function setUpJoin(scene: Scene, members: number): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const measure = async (): Promise<Outcome> => {
    const group = `bench-${process.pid}-${groups++}`
    const coordinator = await cluster.coordinator(group)
    const pipes = await Promise.all(Array.from({ length: members }, () => Pipe.open(coordinator)))
    const startedMs = performance.now()
    const generations = await Promise.all(untilOne(pipes, group))
    const joinMs = performance.now() - startedMs
    for (const pipe of pipes) pipe.close()
    const wireBytes = pipes.reduce((sum, each) => sum + each.sentBytes + each.receivedBytes, 0)
    return {
      seconds: joinMs / 1000,
      requests: members,
      records: members,
      bytes: 0,
      wireBytes,
      latency: null,
      extra: { joinMs, generation: Math.max(...generations) }
    }
  }
  return { measure, close: async () => cluster.close() }
}

/** Each member joins, sends heartbeats, and joins again when the broker tells it to. This ends when one generation
 *  contains all members. */
function untilOne(pipes: readonly Pipe[], group: string): Promise<number>[] {
  const generations: number[] = pipes.map(() => -1)
  let whole = -1
  const isOver = () => whole >= 0 && generations.every(each => each === whole)
  return pipes.map(async (pipe, index) => {
    let place: Joined | null = null
    while (!isOver()) {
      if (place === null || !(await isStable(pipe, place))) {
        place = await join(pipe, group, place?.memberId)
        generations[index] = place.generationId
        if (place.members === pipes.length) whole = place.generationId
      } else await pause(BEAT_MS)
    }
    return generations[index]!
  })
}
