// A queue of pg-boss in PostgreSQL.
import { pause } from '../../../clients/cluster/pause.ts'
import { HOST, type Load, looping, type Store, type Task } from './store.ts'

interface Job {
  readonly id: string
  readonly data: { readonly payload: string }
}

/** The shortest that pg-boss allows. */
const POLLING = { pollingIntervalSeconds: 0.5, notifyPollingIntervalSeconds: 0.5 }

export async function openPgBoss({ ports, row: { name, kind } }: Task, load: Load): Promise<Store> {
  const boss = new (load('pg-boss').PgBoss)({ host: HOST, port: ports[0], user: 'postgres', useListenNotify: true })
  await boss.start()
  await boss.createQueue(name, { notify: kind === 'latency', partition: true })
  return {
    write: payload => boss.send(name, { payload }),
    writeAll: payloads =>
      boss.insert(
        name,
        payloads.map(payload => ({ data: { payload } }))
      ),
    async read(handler, concurrency) {
      const runAll = (jobs: Job[]) => Promise.all(jobs.map(({ data }) => handler(data.payload)))
      if (kind === 'latency') {
        await boss.work(name, { ...POLLING, localConcurrency: concurrency }, runAll)
        return () => boss.offWork(name)
      }
      // With a backlog, work() would wait for its polling interval after each job.
      return looping(async () => {
        const jobs: Job[] = await boss.fetch(name, { batchSize: concurrency })
        if (jobs.length === 0) return await pause(10)
        await runAll(jobs)
        await boss.complete(
          name,
          jobs.map(({ id }) => id)
        )
      })
    },
    async count() {
      const { rows } = await boss.getDb().executeSql('SELECT count(*) FROM pgboss.job WHERE name = $1', [name])
      return Number(rows[0].count)
    },
    remove: () => boss.deleteQueue(name)
  }
}
