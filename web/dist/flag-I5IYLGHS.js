import{Fb as o}from"./chunk-BVVBROIN.js";import"./chunk-MRIGCWUV.js";export{o as Flag};
