// Node's diagnostic reports (--report-uncaught-exception and others) contain the command line and the environment. The
// reports are switched off if the command line or the environment contains a secret setting.
import type { BrokerConfig } from '../config/config.ts'
import { brokerSettings } from '../config/settings/table.ts'
import { mayBeSecret } from '../config/sources/sources.ts'
import type { Logger } from '../runtime/logger.ts'

export function keepSecretsOutOfReports(config: BrokerConfig, logger: Logger): void {
  const { report } = process
  if (!report.reportOnFatalError && !report.reportOnSignal && !report.reportOnUncaughtException) return
  const isInFile = (key: string): boolean => /:\d+$/.test(config.givenBy(key) ?? '')
  const secrets = [...Object.keys(brokerSettings), ...config.prefixedKeys].filter(
    key => mayBeSecret(key) && config.isGiven(key)
  )
  // With config providers, even a secret in the settings file counts as exposed, because a provider may have read the
  // secret from the environment.
  const exposed = secrets.find(key => !isInFile(key) || config.get('config.providers').length > 0)
  if (exposed === undefined) return
  report.reportOnFatalError = report.reportOnSignal = report.reportOnUncaughtException = false
  logger.warn(
    { warning: `Node's diagnostic reports are switched off, because they could contain ${exposed}` },
    'settings'
  )
}
