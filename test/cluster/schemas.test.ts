// Registrations on all brokers at once, while one broker process after the other is killed.
import { test } from 'tap'
import { layOutAnywhere } from '../../clients/launch/processes/layout.ts'
import { longOnly } from '../form.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { until } from '../harness/waiting.ts'
import { over } from './local.ts'

const CLIENTS = 6
const PER_ROUND = 40

interface Acknowledged {
  readonly subject: string
  readonly schema: string
  readonly id: number
  readonly version: number
}

for (const brokers of [1, 3]) {
  test(`no id is given twice and no schema is lost through kill -9, with ${brokers} brokers`, longOnly, async t => {
    const nodes = await layOutAnywhere({ directory: temporaryDirectory(), brokers, withConsole: true })
    const { cluster } = over(t, nodes)
    await cluster.start()
    const ask = async (node: number, path: string, body?: object) => {
      const sent = body && {
        method: 'POST',
        body: JSON.stringify(body),
        headers: { 'content-type': 'application/json' }
      }
      const url = `http://localhost:${nodes[node % brokers]?.consolePort}${path}`
      return await fetch(url, sent)
        .then(async each => (each.status < 500 ? { status: each.status, body: JSON.parse(await each.text()) } : null))
        .catch(() => null)
    }
    const askUntilAnswered = async (node: number, path: string, body?: object): ReturnType<typeof ask> => {
      let answer = null
      const isAnswered = async (): Promise<boolean> => {
        answer = await ask(node, path, body)
        return answer !== null
      }
      await until(isAnswered, path)
      return answer
    }
    const acknowledged: Acknowledged[] = []
    const wrong: unknown[] = []
    let isOver = false
    const register = async (client: number): Promise<void> => {
      for (let count = 0; !isOver; count++) {
        const fields = [{ name: `f${client}x${count}`, type: 'int', default: 0 }]
        const subject = `subject-${count % 3}`
        const schema = JSON.stringify({ type: 'record', name: 'R', fields })
        const answer = await askUntilAnswered(client, `/subjects/${subject}/versions`, { schema })
        if (answer?.status !== 200) wrong.push(answer)
        else acknowledged.push({ subject, schema, id: answer.body.id, version: answer.body.version })
        const found = await ask(client + 1, `/schemas/ids/${answer?.body.id}`)
        if (found !== null && found.body.schema !== schema) wrong.push(found)
      }
    }
    const clients = Promise.all(Array.from({ length: CLIENTS }, (_, client) => register(client)))
    const round = async (): Promise<void> => {
      const goal = acknowledged.length + PER_ROUND
      await until(async () => acknowledged.length >= goal, 'more registrations')
    }
    for (const node of cluster.processes) {
      await round()
      await node.kill()
      if (brokers > 1) await round()
      await node.start()
    }
    await round()
    isOver = true
    await clients
    t.strictSame(wrong, [])
    const expected = acknowledged.toSorted((a, b) => a.id - b.id)
    t.strictSame(
      expected.map(each => each.id),
      expected.map((_, index) => index + 1),
      'a repeated request adds nothing'
    )
    for (let node = 0; node < brokers; node++) {
      const stored: Acknowledged[] = []
      for (let page = null; page === null || page.length > 0; stored.push(...page)) {
        page = (await askUntilAnswered(node, `/schemas?offset=${stored.length}`))?.body as Acknowledged[]
      }
      const shown = stored.map(({ subject, schema, id, version }) => ({ subject, schema, id, version }))
      t.strictSame(
        shown.sort((a, b) => a.id - b.id),
        expected
      )
    }
  })
}
