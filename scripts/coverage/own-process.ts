/**
 * AVA loads this into each test process of `npm run coverage`. Node.js has begun to count by then, and would pass the
 * variable on to every program that a test starts. Each would be slower and write megabytes, and those of other users
 * would print an error.
 */
delete process.env.NODE_V8_COVERAGE;
