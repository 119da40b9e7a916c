module example.com/woven

go 1.27.0

require github.com/interlok-ha/interlok-ha v0.0.0-00010101000000-000000000000

replace github.com/interlok-ha/interlok-ha => ../..
