// Transactions in the upgrade suites.
import { TRANSACTION_VERSION } from '../../../replication/controller/features/features.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { setLevel } from '../frame/cluster-requests.ts'
import type { Checks } from '../frame/suite.ts'
import { javaClient, kafkajsClient } from '../frame/transaction-clients.ts'
import { commitAndAbort } from '../transactions/transactions.ts'

export async function expectTransactions(bootstrap: string, level: number, tag: string): Promise<void> {
  const client = kafkajsClient(bootstrap)
  try {
    await commitAndAbort({ bootstrap, client, level, tag })
  } finally {
    await client.close()
  }
}

export async function checkTransactionsAfterUpgrade(
  bootstrap: string,
  level: number,
  tools: Tools | undefined,
  checks: Checks
): Promise<void> {
  const body = async (): Promise<void> => {
    if (level > 0) await setLevel(bootstrap, TRANSACTION_VERSION, level)
    const clients = [kafkajsClient(bootstrap), ...(tools === undefined ? [] : [await javaClient(bootstrap, tools)])]
    try {
      for (const client of clients) await commitAndAbort({ bootstrap, client, level, tag: 'upgrade' })
    } finally {
      for (const client of clients) await client.close()
    }
  }
  await checks.check(`transactions work at transaction.version ${level}`, body, { limitMs: 180_000 })
}
