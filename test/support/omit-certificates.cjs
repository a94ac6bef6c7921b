// Node parses these certificates whenever it starts, which for a system's whole bundle takes three times as long as the
// rest of its start. The programs that tests start connect only to loopback. The project `full` installs packages,
// so it does not use this file.
delete process.env.NODE_EXTRA_CA_CERTS;
