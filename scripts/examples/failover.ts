// `npm run failover`: an ordinary application runs on a cluster of three processes. One broker is restarted, one is
// killed, then the controller, and then all three at once. With options, this is the measurement of bench/failover.ts.

import { bootstrapOf } from '../bench/application/application.ts'
import { clientOf } from '../bench/application/clients.ts'
import { SERIES } from '../bench/application/events.ts'
import { isWrong, resultText, sumOf } from '../bench/application/results.ts'
import { playRound, type Result, USUAL_PAUSE_MS } from '../bench/application/round.ts'
import { OWN } from '../bench/client/names.ts'
import { measureFailover } from '../bench/failover.ts'
import { moldauClusterOf } from '../bench/subjects/cluster.ts'

const TITLES: Readonly<Record<string, string>> = {
  restart: 'an orderly stop, and a start',
  kill: 'kill -9, and a start',
  'kill-controller': 'kill -9 of the controller, and a start',
  'kill-all': 'kill -9 at the same moment, and a start'
}

async function demonstrate(): Promise<number> {
  const cluster = moldauClusterOf('moldau', [])
  const results: Result[] = []
  try {
    const nodes = await cluster.nodes!()
    console.log(`three brokers are ready on ${bootstrapOf(nodes)}`)
    console.log(`services send orders with ${OWN} on its default settings, and two groups handle them`)
    console.log('a delay is the time from send() to the handler\n')
    const events = Object.keys(TITLES).flatMap(name => SERIES.get(name)!)
    for await (const result of playRound(nodes, {
      events,
      clients: [await clientOf(OWN)],
      pauseMs: USUAL_PAUSE_MS
    })) {
      results.push(result)
      const title = TITLES[result.event.name]
      console.log(
        `${title === undefined ? 'the leaders move back' : `${result.where}: ${title}`}\n  ${resultText(result)}`
      )
    }
  } finally {
    await cluster.end()
  }
  const isRight = !results.some(isWrong)
  const verdict = isRight ? 'none lost, none skipped; those of idempotent producers once and in order' : 'WRONG'
  console.log(`\n${sumOf(results).confirmed} orders confirmed: ${verdict}`)
  return isRight ? 0 : 1
}

const args = process.argv.slice(2)
process.exit(await (args.length === 0 ? demonstrate() : measureFailover(args)))
