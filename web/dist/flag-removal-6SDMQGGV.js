import{t as o}from"./chunk-BVVBROIN.js";import"./chunk-MRIGCWUV.js";export{o as removeFlags};
