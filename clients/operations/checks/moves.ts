// Checks for a balance or drain that nothing carries on, because the command or the broker that ran it has stopped.
import { ignoreFailure } from '../../../protocol/failure.ts'
import { pause } from '../../cluster/pause.ts'
import { runStateOf } from '../balance/run-state.ts'
import { reassignmentsOf } from '../requests/reassignments.ts'
import type { Remote } from '../requests/remote.ts'
import type { Nodes } from './conditions.ts'
import type { Finding } from './finding.ts'

/** A live run begins its next moves several times in this period. */
const IDLE_MS = 500

export async function checkMoves(remote: Remote, { hasController }: Nodes): Promise<readonly Finding[]> {
  if (!hasController) return []
  const first = await idleRun(remote).catch(ignoreFailure)
  if (first === null) return []
  await pause(IDLE_MS)
  if ((await idleRun(remote).catch(ignoreFailure)) !== first) return []
  return [
    {
      level: 'warning',
      text: 'a balance or drain is unfinished, and moves no partition',
      advice:
        "if the command or the broker that ran it has stopped, start it again, or run 'moldau cluster balance --stop'"
    }
  ]
}

/** The state of the run as a text. Null if there is none, or if a partition is moving. */
async function idleRun(remote: Remote): Promise<string | null> {
  const state = await runStateOf(remote)
  return state.runId === null || (await reassignmentsOf(remote)).length > 0 ? null : JSON.stringify(state)
}
