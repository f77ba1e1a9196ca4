/** Does not resolve, and no DNS server is asked: a query cannot hold a label of over 63 bytes (RFC 1035, 2.3.4). */
export const UNKNOWN_HOST = `${"x".repeat(64)}.invalid`;
