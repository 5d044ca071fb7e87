// moldau doctor: connects as a client does, and reports what is wrong and what to do.
import type { Command } from 'commander'
import colors from 'picocolors'
import { isFailure } from '../../protocol/failure.ts'
import type { Finding } from '../admin/checks/finding.ts'
import { CHECKS } from '../admin/checks/index.ts'
import { isDenied } from '../remote/denied.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from './base/connection-flags.ts'
import { printJson, printLine } from './base/print.ts'

/** Short timeouts, so that an unreachable broker does not hold up the checks of the other brokers. */
const LIMITS = { requestTimeoutMs: 5000, apiTimeoutMs: 2000 }

// If the environment variable CI is set, picocolors adds colours even to piped output. The colours would break scripts
// that match the lines.
const pc = colors.createColors(colors.isColorSupported && process.stdout.isTTY === true)
const MARKS = { ok: pc.green('ok      '), warning: pc.yellow('warning '), problem: pc.red('problem ') }

export function define(command: Command): void {
  withOutput(withConnection(command))
    .addHelpText('after', '\nThe exit status is 1 if there is a problem, and 0 if there are only warnings.')
    .action(examine)
}

async function examine(flags: ConnectionFlags & OutputFlags): Promise<void> {
  const findings: (Finding & { readonly check: string })[] = []
  await withRemote(
    flags,
    async remote => {
      // Fails early on an authentication error. Otherwise every check would report it.
      await remote.metadata([]).catch(error => {
        if (isFailure(error, 'ERR_AUTHENTICATION')) throw error
      })
      for (const [check, run] of Object.entries(CHECKS)) {
        const found = await run(remote).catch((error: Error): Finding[] => {
          if (!isFailure(error)) throw error
          if (isDenied(error)) return [{ level: 'warning', text: `${check} were not checked: ${error.message}` }]
          return [{ level: 'problem', text: `the check of ${check} failed: ${error.message}` }]
        })
        for (const finding of found) {
          findings.push({ check, ...finding })
          if (flags.output === 'table') print(finding)
        }
      }
    },
    LIMITS
  )
  if (flags.output === 'json') printJson(findings)
  if (findings.some(each => each.level === 'problem')) process.exitCode = 1
}

function print({ level, text, advice }: Finding): void {
  printLine(`${MARKS[level]}${text}`)
  if (advice !== undefined) printLine(`        ${pc.dim('->')} ${advice}`)
}
