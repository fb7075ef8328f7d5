import{t as o}from"./chunk-YFGLEWJX.js";import"./chunk-B5PMMS4K.js";export{o as removeFlags};
