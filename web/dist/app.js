import"./chunk-XMHA3LOW.js";
