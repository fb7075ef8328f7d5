import"./chunk-6XEQQVT4.js";
