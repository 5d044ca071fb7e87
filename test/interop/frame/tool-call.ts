// What a script of tool-scripts.ts runs: `tool-call.ts PORT TOOL ARGUMENT...`. Has the output and status of the tool.
import { once } from 'node:events'
import { request } from 'node:http'
import { json } from 'node:stream/consumers'
import type { Outcome } from '../../../scripts/kafka/process.ts'

const [port, ...words] = process.argv.slice(2)
const call = request({ host: '127.0.0.1', port, method: 'POST', agent: false }).end(JSON.stringify(words))
const [response] = await once(call, 'response')
const { code, stdout, stderr } = (await json(response)) as Outcome
process.stdout.write(stdout)
process.stderr.write(stderr)
process.exitCode = code ?? 1
