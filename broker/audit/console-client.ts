// A console without security names the address of its user in its client id. It cannot send an empty Envelope, as a
// console with security does, because the cluster may have brokers of Apache Kafka, which would end the connection.

export const CONSOLE_CLIENT = 'moldau-console'
const PREFIX = `${CONSOLE_CLIENT}-for-`

export function consoleClientFor(address: string | null): string {
  return address === null ? CONSOLE_CLIENT : PREFIX + address
}

/** Returns the user's address, or null for any other client id. */
export function consoleUserIn(clientId: string): string | null {
  return clientId.startsWith(PREFIX) ? clientId.slice(PREFIX.length) : null
}

/** Quotas know the console by one id, whoever uses it. */
export function withoutConsoleUser(clientId: string): string {
  return clientId.startsWith(PREFIX) ? CONSOLE_CLIENT : clientId
}
