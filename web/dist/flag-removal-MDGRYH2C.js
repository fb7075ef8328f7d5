import{t as o}from"./chunk-B6QP2DH7.js";import"./chunk-XC3WK55F.js";export{o as removeFlags};
