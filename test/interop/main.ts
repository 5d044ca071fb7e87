// Runs real clients and tools against a broker: see test/interop/run.ts for the options.
import { devNull } from 'node:os'
import { endAll } from '../../scripts/kafka/process.ts'
import { interop } from './run.ts'

// A profile would take the suites' commands to the cluster of whoever runs them.
delete process.env.MOLDAU_PROFILE
process.env.MOLDAU_PROFILES_DIR = devNull
// Every Node.js process parses these certificates at its start, which doubles the time of a command.
delete process.env.NODE_EXTRA_CA_CERTS
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130))
process.once('exit', endAll)
const failed = await interop()
// Exits explicitly, because the clients of a failed check may still be running and would keep this process alive.
process.stdout.write('', () => process.exit(failed === 0 ? 0 : 1))
