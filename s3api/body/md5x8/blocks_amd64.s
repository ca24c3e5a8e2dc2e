// This is the algorithm of RFC 1321, section 3.4, with one stream in each lane of the registers.
//
// Y0 to Y3 hold the words A to D, and Y6 has all bits set. The stack holds the 16 words of the current block. AX, BX, CX,
// DX, SI, DI, R8 and R9 point to the streams, and R10 is the offset in them. R12 points to the table of sines.

// GATHER copies the words i to i+3 of all streams to the stack. It transposes two matrices of 4 by 4 words.
#define GATHER(i) \
	VMOVDQU     (4*i)(AX)(R10*1), X8; \
	VINSERTI128 $1, (4*i)(SI)(R10*1), Y8, Y8; \
	VMOVDQU     (4*i)(BX)(R10*1), X9; \
	VINSERTI128 $1, (4*i)(DI)(R10*1), Y9, Y9; \
	VMOVDQU     (4*i)(CX)(R10*1), X10; \
	VINSERTI128 $1, (4*i)(R8)(R10*1), Y10, Y10; \
	VMOVDQU     (4*i)(DX)(R10*1), X11; \
	VINSERTI128 $1, (4*i)(R9)(R10*1), Y11, Y11; \
	VPUNPCKLDQ  Y9, Y8, Y12; \
	VPUNPCKHDQ  Y9, Y8, Y13; \
	VPUNPCKLDQ  Y11, Y10, Y8; \
	VPUNPCKHDQ  Y11, Y10, Y9; \
	VPUNPCKLQDQ Y8, Y12, Y10; \
	VPUNPCKHQDQ Y8, Y12, Y11; \
	VPUNPCKLQDQ Y9, Y13, Y12; \
	VPUNPCKHQDQ Y9, Y13, Y13; \
	VMOVDQU     Y10, (32*(i+0))(SP); \
	VMOVDQU     Y11, (32*(i+1))(SP); \
	VMOVDQU     Y12, (32*(i+2))(SP); \
	VMOVDQU     Y13, (32*(i+3))(SP)

// BEGIN adds word i of the block and sine t to a. It does not depend on the previous step, so it overlaps with it.
#define BEGIN(a, i, t) \
	VPBROADCASTD (4*t)(R12), Y5; \
	VPADDD       (32*i)(SP), Y5, Y5; \
	VPADDD       Y5, a, a

// END sets a to b + ((a + Y4) <<< s).
#define END(a, b, s) \
	VPADDD Y4, a, a; \
	VPSLLD $s, a, Y4; \
	VPSRLD $(32-s), a, a; \
	VPOR   Y4, a, a; \
	VPADDD b, a, a

// The four kinds of steps use b as late as possible, because the previous step computes it.
#define STEPF(a, b, c, d, i, t, s) \
	BEGIN(a, i, t); \
	VPXOR c, d, Y4; \
	VPAND b, Y4, Y4; \
	VPXOR d, Y4, Y4; \
	END(a, b, s)

#define STEPG(a, b, c, d, i, t, s) \
	BEGIN(a, i, t); \
	VPANDN c, d, Y4; \
	VPADDD Y4, a, a; \
	VPAND  b, d, Y4; \
	END(a, b, s)

#define STEPH(a, b, c, d, i, t, s) \
	BEGIN(a, i, t); \
	VPXOR c, d, Y4; \
	VPXOR b, Y4, Y4; \
	END(a, b, s)

#define STEPI(a, b, c, d, i, t, s) \
	BEGIN(a, i, t); \
	VPXOR Y6, d, Y4; \
	VPOR  b, Y4, Y4; \
	VPXOR c, Y4, Y4; \
	END(a, b, s)

// func blocksAVX2(words *[4][8]uint32, starts *[8]*byte, n int, sines *[64]uint32)
TEXT ·blocksAVX2(SB), 0, $512-32
	MOVQ words+0(FP), R13
	MOVQ starts+8(FP), R10
	MOVQ n+16(FP), R11
	MOVQ sines+24(FP), R12
	MOVQ 0(R10), AX
	MOVQ 8(R10), BX
	MOVQ 16(R10), CX
	MOVQ 24(R10), DX
	MOVQ 32(R10), SI
	MOVQ 40(R10), DI
	MOVQ 48(R10), R8
	MOVQ 56(R10), R9
	XORQ R10, R10

	VPCMPEQD Y6, Y6, Y6
	VMOVDQU  0(R13), Y0
	VMOVDQU  32(R13), Y1
	VMOVDQU  64(R13), Y2
	VMOVDQU  96(R13), Y3

block:
	GATHER(0)
	GATHER(4)
	GATHER(8)
	GATHER(12)

	STEPF(Y0, Y1, Y2, Y3, 0, 0, 7)
	STEPF(Y3, Y0, Y1, Y2, 1, 1, 12)
	STEPF(Y2, Y3, Y0, Y1, 2, 2, 17)
	STEPF(Y1, Y2, Y3, Y0, 3, 3, 22)
	STEPF(Y0, Y1, Y2, Y3, 4, 4, 7)
	STEPF(Y3, Y0, Y1, Y2, 5, 5, 12)
	STEPF(Y2, Y3, Y0, Y1, 6, 6, 17)
	STEPF(Y1, Y2, Y3, Y0, 7, 7, 22)
	STEPF(Y0, Y1, Y2, Y3, 8, 8, 7)
	STEPF(Y3, Y0, Y1, Y2, 9, 9, 12)
	STEPF(Y2, Y3, Y0, Y1, 10, 10, 17)
	STEPF(Y1, Y2, Y3, Y0, 11, 11, 22)
	STEPF(Y0, Y1, Y2, Y3, 12, 12, 7)
	STEPF(Y3, Y0, Y1, Y2, 13, 13, 12)
	STEPF(Y2, Y3, Y0, Y1, 14, 14, 17)
	STEPF(Y1, Y2, Y3, Y0, 15, 15, 22)

	STEPG(Y0, Y1, Y2, Y3, 1, 16, 5)
	STEPG(Y3, Y0, Y1, Y2, 6, 17, 9)
	STEPG(Y2, Y3, Y0, Y1, 11, 18, 14)
	STEPG(Y1, Y2, Y3, Y0, 0, 19, 20)
	STEPG(Y0, Y1, Y2, Y3, 5, 20, 5)
	STEPG(Y3, Y0, Y1, Y2, 10, 21, 9)
	STEPG(Y2, Y3, Y0, Y1, 15, 22, 14)
	STEPG(Y1, Y2, Y3, Y0, 4, 23, 20)
	STEPG(Y0, Y1, Y2, Y3, 9, 24, 5)
	STEPG(Y3, Y0, Y1, Y2, 14, 25, 9)
	STEPG(Y2, Y3, Y0, Y1, 3, 26, 14)
	STEPG(Y1, Y2, Y3, Y0, 8, 27, 20)
	STEPG(Y0, Y1, Y2, Y3, 13, 28, 5)
	STEPG(Y3, Y0, Y1, Y2, 2, 29, 9)
	STEPG(Y2, Y3, Y0, Y1, 7, 30, 14)
	STEPG(Y1, Y2, Y3, Y0, 12, 31, 20)

	STEPH(Y0, Y1, Y2, Y3, 5, 32, 4)
	STEPH(Y3, Y0, Y1, Y2, 8, 33, 11)
	STEPH(Y2, Y3, Y0, Y1, 11, 34, 16)
	STEPH(Y1, Y2, Y3, Y0, 14, 35, 23)
	STEPH(Y0, Y1, Y2, Y3, 1, 36, 4)
	STEPH(Y3, Y0, Y1, Y2, 4, 37, 11)
	STEPH(Y2, Y3, Y0, Y1, 7, 38, 16)
	STEPH(Y1, Y2, Y3, Y0, 10, 39, 23)
	STEPH(Y0, Y1, Y2, Y3, 13, 40, 4)
	STEPH(Y3, Y0, Y1, Y2, 0, 41, 11)
	STEPH(Y2, Y3, Y0, Y1, 3, 42, 16)
	STEPH(Y1, Y2, Y3, Y0, 6, 43, 23)
	STEPH(Y0, Y1, Y2, Y3, 9, 44, 4)
	STEPH(Y3, Y0, Y1, Y2, 12, 45, 11)
	STEPH(Y2, Y3, Y0, Y1, 15, 46, 16)
	STEPH(Y1, Y2, Y3, Y0, 2, 47, 23)

	STEPI(Y0, Y1, Y2, Y3, 0, 48, 6)
	STEPI(Y3, Y0, Y1, Y2, 7, 49, 10)
	STEPI(Y2, Y3, Y0, Y1, 14, 50, 15)
	STEPI(Y1, Y2, Y3, Y0, 5, 51, 21)
	STEPI(Y0, Y1, Y2, Y3, 12, 52, 6)
	STEPI(Y3, Y0, Y1, Y2, 3, 53, 10)
	STEPI(Y2, Y3, Y0, Y1, 10, 54, 15)
	STEPI(Y1, Y2, Y3, Y0, 1, 55, 21)
	STEPI(Y0, Y1, Y2, Y3, 8, 56, 6)
	STEPI(Y3, Y0, Y1, Y2, 15, 57, 10)
	STEPI(Y2, Y3, Y0, Y1, 6, 58, 15)
	STEPI(Y1, Y2, Y3, Y0, 13, 59, 21)
	STEPI(Y0, Y1, Y2, Y3, 4, 60, 6)
	STEPI(Y3, Y0, Y1, Y2, 11, 61, 10)
	STEPI(Y2, Y3, Y0, Y1, 2, 62, 15)
	STEPI(Y1, Y2, Y3, Y0, 9, 63, 21)

	VPADDD  0(R13), Y0, Y0
	VMOVDQU Y0, 0(R13)
	VPADDD  32(R13), Y1, Y1
	VMOVDQU Y1, 32(R13)
	VPADDD  64(R13), Y2, Y2
	VMOVDQU Y2, 64(R13)
	VPADDD  96(R13), Y3, Y3
	VMOVDQU Y3, 96(R13)

	ADDQ $64, R10
	CMPQ R10, R11
	JLT  block

	VZEROUPPER
	RET
