import{Eb as o}from"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{o as Flag};
