import{t as o}from"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{o as removeFlags};
