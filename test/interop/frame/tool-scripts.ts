// Scripts with the names of Kafka's own, for tests that call them. Each hands its arguments to the shared JVM of
// `Tools`. A JVM for each call takes more than ten seconds on a busy machine, which counts towards the caller's timeout.
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { ToolName, Tools } from '../../../scripts/kafka/tools.ts'
import { listen } from '../../harness/ports.ts'

const CALLER = join(import.meta.dirname, 'tool-call.ts')

/** Writes NAME.sh into `folder` for each tool. The scripts work until the returned function is called. */
export async function serveToolScripts(tools: Tools, folder: string, names: readonly ToolName[]): Promise<() => void> {
  // Starts the JVM and loads the classes before the first test's time runs.
  for (const name of names) await tools.call(name, ['--version'])
  const server = createServer(async (request, response) => {
    const [name, ...args] = (await json(request)) as [ToolName, ...string[]]
    response.end(JSON.stringify(await tools.call(name, args)))
  })
  await listen(server)
  const { port } = server.address() as AddressInfo
  mkdirSync(folder, { recursive: true })
  for (const name of names) {
    const script = `#!/bin/sh\nexec '${process.execPath}' '${CALLER}' ${port} ${name} "$@"\n`
    writeFileSync(join(folder, `${name}.sh`), script, { mode: 0o755 })
  }
  return () => server.close()
}
