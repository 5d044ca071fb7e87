// Decides whether the process of `moldau start` runs a single broker, the parent of several brokers, or a child broker.
import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import type { Arguments } from '../../../broker/config/sources/sources.ts'
import { ANSWER_MS, type ParentLink } from '../../../broker/http/parent.ts'
import { ProcessLink } from '../../../broker/runtime/process-link.ts'
import { type Starting, type StartOptions, start } from '../../../broker/start.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { prepareDirectory } from './first-start.ts'
import { directoryOf } from './host.ts'
import { BROKERS_MAX, brokerIdOf } from './layout.ts'

export function startMachine(sources: Arguments, options: StartOptions): Promise<void> {
  return start(sources, {
    ...options,
    prepare: prepareDirectory,
    runInstead(starting) {
      const count = brokerCount(starting)
      return count === 1 ? null : import('./parent.ts').then(({ runBrokers }) => runBrokers(starting, count))
    }
  })
}

export async function startUnderParent(options: StartOptions): Promise<void> {
  const parent: ParentLink = new ProcessLink(process)
  const sources = await parent.ask('settings', ANSWER_MS.settings)
  if (sources === null) throw new MoldauError('ERR_CLOSED', 'the parent process has sent no settings')
  await start(sources, { ...options, parent })
}

/** With `auto`, all brokers that have data are started, even if the machine now has fewer cores. */
function brokerCount({ config, logger }: Starting): number {
  const directory = (index: number): string => directoryOf(config.dataDirectory, brokerIdOf(config, index))
  const wanted = config.get('moldau.brokers')
  if (wanted === 'auto') {
    if (!config.isBroker) return 1
    const cores = availableParallelism()
    let count = BROKERS_MAX
    while (count > cores && !existsSync(directory(count - 1))) count--
    return count
  }
  const count = Number(wanted)
  if (existsSync(directory(count))) {
    const warning = `moldau.brokers=${count}: the broker of ${directory(count)} is not started, and its replicas are offline`
    logger.warn({ warning }, 'settings')
  }
  return count
}
