// The command line of `npm run interop`.
import { parseArgs } from 'node:util'

export const USAGE = `npm run interop -- [options]
  --fast              every suite, the long ones with fewer rounds and variants
  --only NAME         this suite only (may be repeated)
  --nodes COUNT       so many nodes in the cluster, for every suite
  --check TEXT        those checks only whose name contains TEXT
  --bootstrap ADDR    a broker that runs already (MOLDAU_INTEROP_DATA names its data directory)
  --kafka             run against Apache Kafka, to validate the suites themselves
  --keep              keep the temporary folder
  --build             first build or download what the chosen suites need, where it is missing`

export interface Options {
  fast?: boolean
  only?: string[]
  nodes?: number
  check?: string
  bootstrap?: string
  kafka?: boolean
  keep?: boolean
  build?: boolean
  help?: boolean
}

export function parseOptions(): Options {
  const { nodes, ...others } = parseArgs({
    options: {
      nodes: { type: 'string' },
      fast: { type: 'boolean' },
      only: { type: 'string', multiple: true },
      check: { type: 'string' },
      bootstrap: { type: 'string' },
      kafka: { type: 'boolean' },
      keep: { type: 'boolean' },
      build: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' }
    }
  }).values
  return nodes === undefined ? others : { ...others, nodes: Number(nodes) }
}
