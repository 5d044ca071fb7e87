// The thread that runs jobs.ts. It starts on first use, and ends when it is idle, stuck or out of memory. It is not the
// registry's thread, so that a registration delays no batch.

import { Limiter } from '../../../../storage/files/limiter.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { JobThread, NoResult } from '../../../runtime/job-thread.ts'
import type { Logger } from '../../../runtime/logger.ts'
import { threadProgram } from '../../../runtime/thread.ts'
import type { Job, Results } from './jobs.ts'
import { Undecided } from './verdicts.ts'

const PROGRAM = threadProgram('check-worker', import.meta.url)
const IDLE_MS = 60_000
const STUCK_MS = 15_000
/** The thread gets a copy of each job, and cannot drop one. With fewer, it would be idle between small batches. */
const POSTED_MAX = 8

const REASONS: Readonly<Record<NoResult['why'], string>> = {
  'not-started': 'the thread for the checks cannot start',
  failed: "the thread for the checks has failed; the broker's log has the reason",
  closed: 'the broker is stopping'
}

export class CheckThread {
  readonly #thread: JobThread<Job, Results[Job['kind']]>
  readonly #slots = new Limiter(POSTED_MAX)

  constructor(clock: Clock, logger: Logger, heapMb: number) {
    this.#thread = new JobThread({
      program: PROGRAM,
      inheritsFlags: false,
      heapMb,
      clock,
      idleMs: IDLE_MS,
      stuckMs: STUCK_MS,
      onFailure: error => logger.error({ err: error }, 'schema-check-failed')
    })
  }

  /** The whole ArrayBuffer of a batch is copied. Rejects with Undecided. */
  async run<J extends Job>(job: J, isWanted = () => true): Promise<Results[J['kind']]> {
    const result = await this.#slots.run(() => {
      if (!isWanted()) throw new Undecided('too many batches are waiting for their check')
      return this.#thread.run(job)
    })
    if (result instanceof NoResult) throw new Undecided(REASONS[result.why])
    return result as Results[J['kind']]
  }

  close(): void {
    this.#thread.close()
  }
}
