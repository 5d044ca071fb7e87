// Transactions in the upgrade suites. Release 0.1.0 does not accept transaction markers, so transactions are
// refused until the last broker is upgraded.
import assert from 'node:assert/strict'
import { ErrorCode } from '../../../protocol/errors.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { TRANSACTION_VERSION } from '../../../replication/controller/features/features.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { sendToEach, setLevel } from '../frame/cluster-requests.ts'
import type { Checks } from '../frame/suite.ts'
import { javaClient, kafkajsClient } from '../frame/transaction-clients.ts'
import { commitAndAbort } from '../transactions/transactions.ts'

/** `upgraded` contains the addresses of the brokers that run this version. */
export async function expectNoTransactions(upgraded: string): Promise<void> {
  const responses = [
    ...(await sendToEach(upgraded, findCoordinator, 3, { keyType: 1, key: 'early' })),
    ...(await sendToEach(upgraded, initProducerId, 5, { transactionalId: 'early', transactionTimeoutMs: 60_000 }))
  ]
  for (const { errorCode } of responses) assert.equal(errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
}

export async function expectTransactions(bootstrap: string, tag: string): Promise<void> {
  const client = kafkajsClient(bootstrap)
  try {
    await commitAndAbort({ bootstrap, client, level: 2, tag })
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
