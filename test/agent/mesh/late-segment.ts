/**
 * A TCP client that sends one segment far outside the window, like a duplicate that a router delayed. It is written in Perl, which every Debian
 * has, because Node has no raw sockets.
 */
const SCRIPT = String.raw`
use strict; use Socket;
my ($host, $port) = @ARGV;
my $everything = unpack "S", pack "n", 3;
socket my $wire, 17, SOCK_DGRAM, $everything or die "packet socket: $!";
socket my $raw, PF_INET, SOCK_RAW, 6 or die "raw socket: $!";
socket my $client, PF_INET, SOCK_STREAM, 0 or die $!;
connect $client, sockaddr_in($port, inet_aton $host) or die "connect: $!";
my ($own_port, $own_address) = sockaddr_in getsockname $client;

# The next packet between the two, from a port to another.
sub packet {
  my $ports = pack "nn", @_;
  while (1) {
    my $waiting = ""; vec($waiting, fileno $wire, 1) = 1;
    select $waiting, undef, undef, 20 or die "nothing is heard\n";
    recv $wire, my $bytes, 9999, 0;
    return $bytes if length $bytes > 40 - 1 && substr($bytes, 9, 1) eq "\6" && substr($bytes, 20, 4) eq $ports;
  }
}

syswrite $client, "GET / HTTP/1.1\r\n";
my ($sequence, $acknowledged);
# The request's first line, behind the handshake.
do { my $bytes = packet $own_port, $port; ($sequence, $acknowledged) = unpack "NN", substr $bytes, 24, 8 } until $acknowledged;
packet $port, $own_port;
my $segment = sub { pack "nnNNCCnnn", $own_port, $port, ($sequence + 50_000_000) % 2**32, $acknowledged, 80, 16, 500, $_[0], 0 };
my $sum = unpack "%32n*", $own_address . inet_aton($host) . pack("nn", 6, 24) . $segment->(0) . "late";
$sum = ($sum & 0xffff) + ($sum >> 16) while $sum >> 16;
send $raw, $segment->(~$sum & 0xffff) . "late", 0, sockaddr_in 0, inet_aton $host or die "send: $!";
# Whatever it is: an acknowledgement that says where the stream is, or a reset.
packet $port, $own_port;
syswrite $client, "Host: web\r\n\r\n" or die "the connection is gone: $!\n";
my $answer = ""; 1 while sysread $client, $answer, 999, length $answer;
print $answer =~ /\r\n\r\n.*?(web\S* \S+)/s ? $1 : "closed without an answer";
`;

/** Builds the command line that runs this client and prints the server's answer. */
export const askWithLateSegment = (address: string, port: number) => ["perl", "-e", SCRIPT, address, String(port)];
